// The styles of what a message contains: links, Markdown and files.

export const CONTENT_STYLE = `
.link {
  color: inherit;
  text-decoration: none;
}

.link > :first-child {
  text-decoration: underline;
  text-underline-offset: 2px;
}

.theirs :is(.link > :first-child, .mention) {
  color: var(--roost-other-text, color-mix(in srgb, var(--_accent) 85%, var(--_ink)));
}

.destination {
  font-size: 0.87em;
  font-weight: 400;
}

.mention {
  font-weight: 600;
}

.theirs .mention.me {
  padding: 0 3px;
  border-radius: 4px;
  background: color-mix(in srgb, var(--_accent) 16%, transparent);
}

/* Raw Markdown is shown only if its parser is slow to load. */
.pending {
  animation: pending 1s step-end;
}

@keyframes pending {
  from {
    opacity: 0;
  }
}

/* The cursor at the end of a streaming message. */
.growing:is(span, :empty)::after,
.growing > :is(p, .head):last-child::after,
.growing > :last-child > li:last-child > p:last-child::after {
  display: inline-block;
  width: 7px;
  height: 1em;
  margin-inline-start: 3px;
  border-radius: 2px;
  background: currentColor;
  vertical-align: -2px;
  opacity: 0.5;
  content: "";
}

.markdown {
  white-space: normal;
  --_rule: color-mix(in srgb, currentColor 24%, transparent);
}

.markdown * {
  margin: 0;
}

.markdown > * + *,
.markdown blockquote > * + * {
  margin-top: 0.55em;
}

.markdown li + li,
.markdown li > * + * {
  margin-top: 0.2em;
}

.markdown > div:first-child {
  margin-top: 4px;
}

.bubble:has(.table, .code) {
  max-width: min(100%, 44em);
}

.markdown + .meta {
  margin-top: 2px;
}

/* The time shares the last line of a single paragraph, as it does that of plain text. */
.single:has(> p),
.single > p {
  display: inline;
}

.single:has(> p) + .meta {
  margin-top: 7px;
}

.markdown :is(ul, ol) {
  padding-inline-start: 1.7em;
  list-style: revert;
}

.markdown :is(.head, strong, th) {
  font-size: 1em;
  font-weight: 650;
}

.markdown .head.h1 {
  font-size: 1.2em;
}

.markdown .head.h2 {
  font-size: 1.1em;
}

.markdown blockquote {
  padding-inline-start: 10px;
  border-inline-start: 3px solid var(--_rule);
}

.markdown hr {
  border: 0;
  border-top: 1px solid var(--_rule);
}

code,
pre {
  font-family: var(--roost-code-font, ui-monospace, menlo, consolas, monospace);
}

code {
  font-size: 0.87em;
  unicode-bidi: plaintext;
}

:not(pre) > code {
  padding: 1px 4px;
  border-radius: 4px;
  box-shadow: inset 0 0 0 1px var(--_rule);
}

.code {
  border: 1px solid var(--_line);
  border-radius: 8px;
  background: var(--_surface);
  color: var(--_ink);
}

.code > div {
  display: flex;
  gap: 16px;
  align-items: center;
  justify-content: space-between;
  padding: 1px 2px 1px 10px;
  border-bottom: 1px solid var(--_line);
  color: var(--_ink-3);
  user-select: none;
}

.code span {
  font-size: 0.8em;
}

pre {
  padding: 8px 10px;
}

pre,
.table {
  overflow-x: auto;
  overflow-wrap: normal;
  scrollbar-width: thin;
}

table {
  min-width: 100%;
  border-collapse: collapse;
  font-size: 0.93em;
}

td,
th {
  padding: 4px 8px;
  border: 1px solid var(--_rule);
  text-align: start;
}

tr > .left {
  text-align: left;
}

tr > .center {
  text-align: center;
}

tr > .right {
  text-align: right;
}

.files {
  display: grid;
  grid-template-columns: minmax(0, 1fr);
  gap: 4px;
  margin: 4px 0 2px;
  white-space: normal;
}

.picture,
.files audio,
.files video {
  display: block;
  max-width: 100%;
}

.picture,
.files video {
  position: relative;
  padding: 0;
  overflow: hidden;
  border: 0;
  border-radius: 8px;
  background: rgb(0 0 0 / 12%);
}

.files progress {
  width: 100%;
  height: 8px;
  accent-color: currentColor;
}

.picture > * {
  position: absolute;
  inset: 0;
  width: 100%;
  height: 100%;
  object-fit: contain;
}

/* A transparent picture's content may be dark or light. */
.loaded,
.local {
  background: repeating-conic-gradient(#b4b9bf 0 25%, #c6cad0 0 50%) 0 0 / 16px 16px;
}

.files audio {
  width: 280px;
}

.bubble :focus-visible {
  outline-color: currentColor;
}

.file {
  display: flex;
  gap: 8px;
  align-items: center;
  min-height: 32px;
  color: inherit;
  text-decoration: none;
}

/* A long name wraps, so that its extension is never hidden. */
.file-name {
  min-width: 0;
  overflow-wrap: anywhere;
}

.file[href] .file-name {
  text-decoration: underline;
}

.file.waiting-file {
  flex-wrap: wrap;
  row-gap: 0;
}

.file-size {
  flex: none;
  font-size: 0.87em;
}

dialog.sheet.full[open] {
  display: flex;
  flex-direction: column;
  width: 100%;
  max-width: none;
  height: 100%;
  max-height: none;
  padding: 0 0 8px;
  border-radius: 0;
}

dialog.sheet.full > header {
  justify-content: flex-end;
  margin: 8px;
}

/* The link below the picture shows its name. */
.full h2 {
  display: none;
}

dialog.sheet.full .viewer {
  flex: 1;
  grid-template-rows: minmax(0, 1fr);
  gap: 8px;
  min-height: 0;
}

.viewer .file {
  justify-self: center;
  max-width: 94%;
}

.slide {
  position: relative;
  container-type: size;
  touch-action: pan-y pinch-zoom;
}

.slide > * {
  position: absolute;
  width: 100%;
  height: 100%;
  object-fit: contain;
}

/* Only as large as the picture, so that its background is. */
.slide > .loaded {
  inset: 0;
  width: min(100cqw, 100cqh * var(--_ratio));
  height: auto;
  margin: auto;
}

.pager {
  display: flex;
  gap: 16px;
  align-items: center;
  justify-content: center;
}

.picture[data-badge]::after {
  position: absolute;
  inset-inline-start: 6px;
  bottom: 6px;
  padding: 0 5px;
  border-radius: 4px;
  background: rgb(0 0 0 / 70%);
  color: #ffffff;
  font-size: 0.74em;
  font-weight: 600;
  content: attr(data-badge);
}

/* Rows of three, preceded by enough rows of two to leave no gap. */
.gallery {
  display: grid;
  grid-template-columns: repeat(6, minmax(0, 1fr));
  gap: 3px;
  width: 330px;
  max-width: 100%;
}

.gallery > * {
  grid-column: span 2;
}

.gallery[data-rest="1"] > :nth-child(-n + 4),
.gallery[data-rest="2"] > :nth-child(-n + 2) {
  grid-column: span 3;
}

.gallery .picture {
  width: 100%;
  height: 104px;
}

.gallery img {
  object-fit: cover;
}

.gallery .file {
  flex-wrap: wrap;
}

.formula {
  display: inline-block;
}

.formulas {
  white-space: pre-line;
}

.markdown ul > .task {
  margin-inline-start: -1.4em;
  padding-inline-start: 1.4em;
  list-style: none;
}

.markdown .box-mark {
  display: inline-grid;
  place-items: center;
  width: 15px;
  height: 15px;
  margin-inline-end: calc(1.4em - 15px);
  border: 1px solid;
  border-radius: 4px;
  vertical-align: middle;
}

.markdown ul > .task > p > .box-mark {
  margin-inline-start: -1.4em;
}

.status {
  display: flex;
  gap: 8px;
  align-items: center;
  font-size: 0.93em;
}

.status + .content:has(> .text:empty) {
  display: none;
}

.sources {
  margin-top: 8px;
  padding-top: 6px;
  border-top: 1px solid color-mix(in srgb, currentColor 24%, transparent);
  font-size: 0.87em;
  white-space: normal;
}

.sources ol {
  margin: 0;
  padding-inline-start: 1.7em;
  list-style: decimal;
}

.sources li {
  padding-block: 3px;
}

.sources p {
  max-height: 2.8em;
  overflow: hidden;
}
`
