// The styles that both elements share. They are constructed style sheets, which no Content-Security-Policy forbids.
//
// The page's `--roost-…` properties become private `--_…` ones. Nothing else is inherited, and no size is in `rem`.

import { DIALOG_STYLE } from './dialog-style.js'

const DARK = `
  color-scheme: dark;
  --_surface: var(--roost-background, #141d26);
  --_ink: var(--roost-text, #e9eef2);
  --_accent: var(--roost-accent, #9db3ff);
  --_fill: var(--roost-accent, #4265df);
  --_bad: var(--roost-error, #ff9d94);
  --_good: #6fd3a3;
`

const SHARED = `
:host {
  display: grid;
  grid-template: minmax(0, 1fr) / minmax(0, 1fr);
  min-width: 0;
  max-width: 100%;
  min-height: 0;
}

:host([hidden]),
[hidden] {
  display: none !important;
}

.root {
  all: initial;
  display: block;
  container: roost / size;
  height: 100%;
  visibility: inherit;
  pointer-events: inherit;
  -webkit-text-size-adjust: 100%;
  color-scheme: light;
  --_start: left;
  --_end: right;
  --_surface: var(--roost-background, #ffffff);
  --_ink: var(--roost-text, #14202b);
  --_accent: var(--roost-accent, #2b4fc4);
  --_fill: var(--roost-accent, #2b4fc4);
  --_bad: var(--roost-error, #b3261e);
  --_good: #1a9160;
  --_on-fill: var(--roost-on-accent, #ffffff);
  --_ink-2: var(--roost-muted, color-mix(in srgb, var(--_ink) 76%, var(--_surface)));
  --_ink-3: var(--roost-muted, color-mix(in srgb, var(--_ink) 68%, var(--_surface)));
  --_line: var(--roost-border, color-mix(in srgb, var(--_ink) 13%, var(--_surface)));
  --_line-strong: var(--roost-border, color-mix(in srgb, var(--_ink) 30%, var(--_surface)));
  --_sunken: color-mix(in srgb, var(--_ink) 4%, var(--_surface));
  --_accent-soft: color-mix(in srgb, var(--_accent) 12%, var(--_surface));
  --_own: var(--roost-own-background, var(--_fill));
  --_on-own: var(--roost-own-text, var(--_on-fill));
  --_other: var(--roost-other-background, color-mix(in srgb, var(--_ink) 8%, var(--_surface)));
  --_on-other: var(--roost-other-text, var(--_ink));
}

.root[data-theme="dark"] {${DARK}}

@media (prefers-color-scheme: dark) {
  .root:not([data-theme="light"]) {${DARK}}
}

.frame {
  position: relative;
  isolation: isolate;
  display: flex;
  flex-direction: column;
  height: 100%;
  overflow: hidden;
  border: 1px solid var(--_line);
  border-radius: var(--roost-radius, 12px);
  background: var(--_surface);
  color: var(--_ink);
  font-family: var(--roost-font, system-ui, -apple-system, "Segoe UI", roboto, "PingFang SC", "Microsoft YaHei", "Noto Sans CJK SC", sans-serif);
  font-size: var(--roost-font-size, 0.9375em);
  line-height: 1.5;
  text-align: var(--_start);
  -webkit-font-smoothing: antialiased;
}

.frame.nested {
  border: 0;
  border-radius: 0;
}

*,
::before,
::after {
  box-sizing: border-box;
}

:where(a, b, span) {
  unicode-bidi: isolate;
}

.root:dir(rtl) {
  --_start: right;
  --_end: left;
}

/* A label keeps the order of its own language, and stands at the page's side. */
:where(.root:dir(rtl))
  :where(p, h2, h3, span, small, button, label, summary):where(:not([dir], .markdown *)) {
  unicode-bidi: plaintext;
}

.root:dir(rtl)
  :is([data-icon="back"], [data-icon="next"], [data-icon="leave"], [data-icon="thread"], [data-icon="undo"]) {
  scale: -1 1;
}

/* Browsers align these by their own direction. */
:where(p[dir], span[dir], li) {
  text-align: inherit;
}

.outlet {
  display: block;
}

h2,
p,
ul,
fieldset {
  margin: 0;
  padding: 0;
  border: 0;
}

h2,
.heading {
  font-weight: 600;
  line-height: 1.3;
}

ul {
  list-style: none;
}

button,
input,
textarea {
  color: inherit;
  font: inherit;
}

button:enabled {
  cursor: pointer;
}

svg {
  display: block;
  flex: none;
}

:focus-visible {
  outline: 2px solid var(--_accent);
  outline-offset: 2px;
}

.header {
  display: flex;
  flex: none;
  gap: 2px;
  align-items: center;
  min-height: 58px;
  padding-block: 6px;
  padding-inline: 16px 10px;
  border-bottom: 1px solid var(--_line);
}

.heading {
  overflow: hidden;
  text-overflow: ellipsis;
  white-space: nowrap;
}

.named {
  display: inline-flex;
  gap: 0.4em;
  align-items: baseline;
  max-width: 100%;
}

.named > :first-child {
  min-width: 0;
  overflow: hidden;
  text-overflow: ellipsis;
}

.kind {
  flex: none;
  padding: 0 5px;
  border: 1px solid;
  border-radius: 4px;
  font-size: 0.74em;
  font-weight: 600;
  line-height: 1.4;
}

.portrait {
  position: relative;
  display: grid;
  flex: none;
  place-items: center;
  width: 40px;
  height: 40px;
  overflow: hidden;
  border-radius: 50%;
  background: color-mix(in srgb, var(--_tint) 22%, var(--_surface));
  color: color-mix(in srgb, var(--_tint) 30%, var(--_ink));
  font-weight: 600;
}

.portrait.custom {
  overflow: visible;
  grid-template: 100% / 100%;
  place-items: stretch;
}

.portrait.custom ::slotted(*) {
  display: grid;
  grid-template: 100% / 100%;
  place-items: center;
  height: 100%;
}

.portrait[data-initial]:not(:has(img:not([hidden])))::before {
  content: attr(data-initial);
}

.avatar {
  width: 100%;
  height: 100%;
  border-radius: 50%;
  object-fit: cover;
}

.portrait .avatar {
  position: absolute;
  inset: 0;
}

.connection:not(:empty) {
  padding: 6px 16px;
  background: color-mix(in srgb, #f3b43a 24%, var(--_surface));
  font-size: 0.87em;
  text-align: center;
}

.notice {
  display: grid;
  gap: 8px;
  justify-items: center;
  margin: auto;
  padding: 20px;
  color: var(--_ink-3);
  text-align: center;
  overflow-wrap: anywhere;
}

.problem:has(.notice) {
  margin: auto;
}

.problem .notice {
  max-width: 28em;
  color: var(--_ink);
}

.problem svg,
.failure {
  color: var(--_bad);
}

.failure {
  font-size: 0.87em;
  overflow-wrap: anywhere;
}

dialog p:empty {
  position: absolute;
}

.button {
  display: inline-flex;
  gap: 8px;
  align-items: center;
  justify-content: center;
  min-height: 40px;
  padding: 0 16px;
  border: 1px solid var(--_line-strong);
  border-radius: 8px;
  background: var(--_surface);
  color: var(--_ink);
  font-weight: 500;
  text-decoration: none;
  white-space: nowrap;
  transition: background-color 140ms;
}

.button:hover:not(:disabled) {
  background: var(--_sunken);
}

.button:disabled,
.button[aria-disabled] {
  opacity: 0.55;
}

.button.primary {
  border-color: transparent;
  background: var(--_fill);
  color: var(--_on-fill);
}

.button.primary:hover:not(:disabled) {
  background: color-mix(in srgb, var(--_fill) 88%, #000000);
}

.button.quiet {
  border-color: transparent;
  background: none;
  color: var(--_ink-2);
}

.button.quiet:hover:not(:disabled) {
  background: color-mix(in srgb, var(--_ink) 7%, transparent);
  color: var(--_ink);
}

.text-button {
  flex: none;
  min-height: 26px;
  padding: 0 8px;
  border: 0;
  border-radius: 8px;
  background: none;
  color: var(--_accent);
  font-size: 0.87em;
  font-weight: 600;
}

.text-button:hover {
  background: var(--_accent-soft);
}

.icon-button {
  display: inline-grid;
  flex: none;
  place-items: center;
  width: 36px;
  height: 36px;
  padding: 0;
  border: 0;
  border-radius: 8px;
  background: none;
  color: var(--_ink-2);
  transition: background-color 140ms;
}

.icon-button:hover:not(:disabled) {
  background: color-mix(in srgb, var(--_ink) 7%, transparent);
  color: var(--_ink);
}

.labelled {
  display: grid;
  gap: 4px;
  font-size: 0.87em;
  font-weight: 500;
}

.field {
  width: 100%;
  min-height: 40px;
  padding: 8px 12px;
  border: 1px solid var(--_line-strong);
  border-radius: 8px;
  background: var(--_surface);
  font-size: max(16px, 1em);
  font-weight: 400;
}

.field::placeholder {
  color: var(--_ink-3);
  opacity: 1;
}

.field:focus-visible {
  border-color: var(--_accent);
  outline-offset: -1px;
}

.hidden-text {
  position: absolute;
  width: 1px;
  height: 1px;
  overflow: hidden;
  clip-path: inset(50%);
  white-space: nowrap;
}

.unread {
  min-width: 20px;
  height: 20px;
  padding: 0 6px;
  border-radius: 10px;
  background: var(--_fill);
  color: var(--_on-fill);
  font-size: 0.8em;
  font-weight: 600;
  font-variant-numeric: tabular-nums;
  line-height: 20px;
  text-align: center;
}

@media (prefers-reduced-motion: reduce) {
  *,
  ::before,
  ::after {
    transition: none !important;
    animation: none !important;
  }
}
`

/** @type {Map<string, CSSStyleSheet>} */
const sheets = new Map()

/** The shared sheets and an element's own, each parsed once. @param {string} own */
export const sheetsFor = (own) =>
  [SHARED, DIALOG_STYLE, own].map((text) => {
    let sheet = sheets.get(text)
    if (!sheet) {
      sheet = new CSSStyleSheet()
      sheet.replaceSync(text)
      sheets.set(text, sheet)
    }
    return sheet
  })
