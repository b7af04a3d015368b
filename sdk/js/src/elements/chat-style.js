// The styles of `<roost-chat>`.

export const CHAT_STYLE = `
:host {
  flex: 1 1 auto;
}

.root {
  contain-intrinsic-size: 420px 520px;
}

.panes {
  display: grid;
  flex: 1;
  grid-template: minmax(0, 1fr) / minmax(0, 1fr);
  min-height: 0;
}

.panes.split {
  grid-template-columns: clamp(164px, 34%, 320px) minmax(0, 1fr);
}

.panes.searching {
  grid-template-columns: clamp(260px, 40%, 380px) minmax(0, 1fr);
}

.side {
  display: grid;
  grid-template: minmax(0, 1fr) / minmax(0, 1fr);
  border-inline-end: 1px solid var(--_line);
}

.side ::slotted(:not(roost-conversations)) {
  display: none;
}

.talk {
  display: grid;
  grid-template: auto minmax(0, 1fr) auto auto auto / minmax(0, 1fr);
  min-width: 0;
  min-height: 0;
}

.header .portrait {
  width: 36px;
  height: 36px;
  margin-inline-end: 8px;
}

.subject {
  flex: 1;
  min-width: 0;
  text-align: left;
}

.heading {
  outline: none;
}

.detail {
  overflow: hidden;
  color: var(--_ink-3);
  font-size: 0.8em;
  line-height: 1.35;
  text-overflow: ellipsis;
  white-space: nowrap;
}

.detail.online::before {
  display: inline-block;
  width: 7px;
  height: 7px;
  margin-inline-end: 5px;
  border-radius: 50%;
  background: var(--_good);
  vertical-align: 1px;
  content: "";
}

.header .icon-button[aria-pressed="true"] {
  background: var(--_accent-soft);
  color: var(--_accent);
}

.back {
  display: none;
  flex: none;
  align-items: center;
  min-width: 36px;
  height: 40px;
  margin-inline-start: -10px;
  padding: 0 8px;
  border: 0;
  border-radius: 8px;
  background: none;
  color: var(--_ink-2);
}

/* Where there is no room for list and conversation, one of them shows. */

@container roost (max-width: 539px) {
  .panes.split {
    grid-template-columns: minmax(0, 1fr);
  }

  .split :is(.side, .search) {
    border: 0;
  }

  .split[data-view="talk"] :is(.side, .search),
  .split[data-view="list"] .talk,
  .split .unchosen {
    display: none;
  }

  .split .back {
    display: flex;
  }
}

/* Messages */

.scene {
  position: relative;
  min-height: 0;
}

.log {
  position: absolute;
  inset: 0;
  display: flex;
  flex-direction: column-reverse;
  overflow: hidden auto;
  overflow-anchor: none;
  overscroll-behavior: contain;
  scrollbar-width: thin;
}

.canvas {
  position: relative;
  flex: none;
  contain: layout;
}

.row {
  position: absolute;
  inset: auto 0 0;
  padding: 2px 16px 0;
  outline: none;
}

.row.last {
  padding-bottom: 8px;
}

.line {
  position: relative;
  display: flex;
  gap: 4px;
  align-items: center;
}

.mine .line {
  justify-content: flex-end;
}

.bubble {
  max-width: min(80%, 36em);
  padding: 7px 12px 8px;
  border-radius: var(--roost-bubble-radius, 16px);
  background: var(--_other);
  color: var(--_on-other);
  line-height: 1.4;
  overflow-wrap: anywhere;
  white-space: pre-wrap;
  /* Each line begins where its language does. */
  unicode-bidi: plaintext;
}

.bubble .text {
  unicode-bidi: normal;
}

.mine .bubble {
  background: var(--_own);
  color: var(--_on-own);
}

.mine.last .bubble {
  border-end-end-radius: 4px;
}

.theirs.last .bubble {
  border-end-start-radius: 4px;
}

.row:hover,
.row:focus-within {
  z-index: 1;
}

.highlighted .line::before {
  position: absolute;
  z-index: -1;
  inset: -2px -16px;
  background: color-mix(in srgb, var(--_accent) 18%, transparent);
  box-shadow: inset 3px 0 var(--_accent);
  content: "";
}

.row:focus-visible .bubble {
  outline: 2px solid var(--_accent);
  outline-offset: 2px;
}

.sender {
  display: block;
  font-size: 0.87em;
  font-weight: 600;
}

.sender .avatar {
  display: inline-block;
  width: 20px;
  height: 20px;
  margin-inline-end: 6px;
  vertical-align: -5px;
}

/* Where the next piece of a streamed message comes. */
.growing::after {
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

.system .line {
  justify-content: center;
}

.row.system .bubble {
  border-radius: 8px;
  background: var(--_sunken);
  color: var(--_ink-2);
  font-size: 0.87em;
  text-align: center;
}

.to-thread {
  display: block;
  min-height: 26px;
  padding: 0 8px;
  border: 0;
  border-radius: 8px;
  background: none;
  color: var(--_accent);
  font-size: 0.87em;
  font-weight: 600;
}

.mine .to-thread {
  margin-inline-start: auto;
}

.meta {
  display: inline-flex;
  float: right;
  gap: 3px;
  align-items: center;
  min-height: 15px;
  margin: 7px -2px -4px 10px;
  font-size: 0.74em;
  font-variant-numeric: tabular-nums;
  line-height: 1.2;
  white-space: pre;
  opacity: 0.92;
}

/* The place of the tick, so that a message has the same lines on both sides. */
.theirs .meta {
  padding-inline-start: 18px;
  opacity: 0.75;
}

/* What can be done with a message takes no room from the text. It stands where the bubble ends, so that the way
   to the message above is free. */
.acts {
  position: absolute;
  z-index: 1;
  top: -16px;
  right: 0;
  display: flex;
  visibility: hidden;
  border: 1px solid var(--_line);
  border-radius: 10px;
  background: var(--_surface);
  box-shadow: 0 2px 8px rgb(0 0 0 / 14%);
}

.mine .acts {
  right: auto;
  left: 0;
}

.acts:empty {
  display: none;
}

.row:hover .acts,
.row:focus-within .acts {
  visibility: visible;
}

.act {
  display: grid;
  place-items: center;
  width: 32px;
  height: 32px;
  padding: 0;
  border: 0;
  border-radius: 8px;
  background: none;
  color: var(--_ink-3);
}

.act:hover {
  background: var(--_sunken);
  color: var(--_ink);
}

.emoji {
  width: 28px;
  color: var(--_ink);
  font-size: 1.13em;
  line-height: 1;
}

.emoji[aria-pressed="true"] {
  background: var(--_accent-soft);
  box-shadow: inset 0 0 0 1px var(--_accent);
}

.quote {
  display: block;
  width: 100%;
  margin: 1px 0 5px;
  padding: 3px 8px;
  border: 0;
  border-inline-start: 3px solid currentColor;
  border-radius: 6px;
  background: rgb(0 0 0 / 9%);
  font-size: 0.87em;
  text-align: start;
}

.quote > * {
  display: block;
}

.quote b {
  font-weight: 600;
}

.about span,
.quote > *,
.reaction span {
  overflow: hidden;
  text-overflow: ellipsis;
  white-space: nowrap;
}

.reactions {
  display: flex;
  flex-wrap: wrap;
  gap: 4px;
  padding-top: 3px;
}

.mine .reactions {
  justify-content: flex-end;
}

.reaction {
  display: flex;
  gap: 5px;
  align-items: center;
  max-width: 100%;
  min-height: 26px;
  padding: 0 9px;
  border: 1px solid var(--_line-strong);
  border-radius: 13px;
  background: var(--_surface);
  color: var(--_ink-2);
  font-size: 0.87em;
  font-variant-numeric: tabular-nums;
}

/* One's own is marked by its frame as well, for those who see no colours. */
.reaction[aria-pressed="true"] {
  border-color: var(--_accent);
  background: var(--_accent-soft);
  box-shadow: inset 0 0 0 1px var(--_accent);
  color: var(--_ink);
  font-weight: 600;
}

.error {
  color: var(--_bad);
  font-size: 0.87em;
  text-align: end;
}

.divider {
  padding: 12px 0 8px;
  color: var(--_ink-3);
  font-size: 0.8em;
  text-align: center;
}

.divider.day {
  font-weight: 600;
}

.divider.day + .divider {
  padding-top: 0;
}

.empty {
  position: absolute;
  inset: 0;
  align-content: center;
  pointer-events: none;
}

.empty:focus-visible {
  outline-offset: -4px;
}

.newest {
  position: absolute;
  right: 16px;
  bottom: 12px;
  display: grid;
  place-items: center;
  width: 36px;
  height: 36px;
  padding: 0;
  border: 1px solid var(--_line);
  border-radius: 50%;
  background: var(--_surface);
  box-shadow: 0 2px 8px rgb(0 0 0 / 14%);
}

.newest .unread {
  position: absolute;
  top: -14px;
}

.typing {
  display: flex;
  gap: 8px;
  align-items: center;
  height: 26px;
  padding: 0 20px 6px;
  color: var(--_ink-2);
  font-size: 0.87em;
}

/* Its place stays, so that nothing moves when somebody begins to type. */
.typing.nobody {
  visibility: hidden;
}

.dots {
  display: flex;
  gap: 3px;
}

.dots i {
  width: 5px;
  height: 5px;
  border-radius: 50%;
  background: currentColor;
  animation: dots 1.2s infinite;
}

.dots i:nth-child(2) {
  animation-delay: 150ms;
}

.dots i:nth-child(3) {
  animation-delay: 300ms;
}

@keyframes dots {
  30% {
    translate: 0 -3px;
  }

  60% {
    translate: 0 0;
  }
}

/* Writing */

.talk > .failure:not(:empty) {
  padding: 0 24px 6px;
}

.composer {
  padding: 0 12px max(12px, env(safe-area-inset-bottom));
}

.about {
  display: flex;
  gap: 8px;
  align-items: center;
  justify-content: space-between;
  padding-left: 12px;
  color: var(--_ink-2);
  font-size: 0.87em;
}

.about .button {
  flex: none;
  min-height: 32px;
  padding: 0 12px;
}

.box {
  display: flex;
  gap: 4px;
  align-items: flex-end;
  padding: 4px 4px 4px 16px;
  border: 1px solid var(--_line-strong);
  border-radius: 22px;
  background: var(--_surface);
}

.box:has(.write:focus) {
  border-color: var(--_accent);
  outline: 1px solid transparent;
  box-shadow: inset 0 0 0 1px var(--_accent);
}

.write {
  flex: 1;
  min-width: 0;
  min-height: 34px;
  max-height: min(160px, 35cqh);
  margin: 0;
  padding: 6px 0;
  border: 0;
  background: none;
  font-size: max(16px, 1em);
  line-height: 1.4;
  resize: none;
  outline: none;
  scrollbar-width: thin;
}

.write::placeholder {
  color: var(--_ink-3);
  opacity: 1;
}

.send {
  display: grid;
  flex: none;
  place-items: center;
  width: 34px;
  height: 34px;
  padding: 0;
  border: 0;
  border-radius: 50%;
  background: var(--_own);
  color: var(--_on-own);
  transition: opacity 140ms;
}

.send:disabled {
  background: var(--_line);
  color: var(--_ink-3);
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

.picture img {
  position: absolute;
  inset: 0;
  width: 100%;
  height: 100%;
  object-fit: contain;
}

.files audio {
  width: 280px;
}

.files :focus-visible {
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

.file svg,
.tray svg {
  flex: none;
}

/* A long name takes more lines, so that its ending is never hidden. */
.file-name {
  min-width: 0;
  overflow-wrap: anywhere;
}

.file[href] .file-name {
  text-decoration: underline;
}

.file-size {
  flex: none;
  font-size: 0.87em;
}

.viewer {
  grid-template-columns: minmax(0, 1fr);
}

.viewer canvas,
.viewer img {
  justify-self: center;
  max-width: 100%;
  max-height: calc(100dvh - 200px);
}

.tray {
  padding-left: 12px;
  font-size: 0.87em;
}

.tray > * {
  max-height: 25cqh;
  overflow-y: auto;
  scrollbar-width: thin;
}

.tray p {
  padding-bottom: 4px;
  color: var(--_bad);
  overflow-wrap: anywhere;
}

.tray li {
  display: flex;
  gap: 8px;
  align-items: center;
  padding-right: 5px;
  color: var(--_ink-2);
}

.tray .file-name {
  flex: 1;
  color: var(--_ink);
  text-align: left;
}

.tray progress {
  flex: none;
  width: 20%;
  accent-color: var(--_own);
}

.tray :focus-visible {
  outline-offset: -2px;
}

.attach {
  width: 34px;
  height: 34px;
  border-radius: 50%;
}

.talk.dropping {
  position: relative;
}

.talk.dropping::after {
  position: absolute;
  z-index: 2;
  inset: 8px;
  display: grid;
  place-items: center;
  border: 2px dashed var(--_accent);
  border-radius: 12px;
  background: color-mix(in srgb, var(--_accent-soft) 92%, transparent);
  color: var(--_accent);
  font-weight: 600;
  content: attr(data-drop);
  pointer-events: none;
}

@media (forced-colors: active) {
  .bubble,
  .send,
  .highlighted .line::before {
    border: 1px solid;
  }
}
`
