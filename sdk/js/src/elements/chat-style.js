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

.side > ::slotted(:not(roost-conversations)) {
  display: none;
}

.stage {
  display: flex;
  container: stage / inline-size;
  min-width: 0;
  min-height: 0;
}

.talk {
  display: flex;
  flex: 1;
  flex-direction: column;
  min-width: 0;
  min-height: 0;
}

/* A thread opens beside its conversation if there is room, and replaces it otherwise. */
@container stage (width >= 640px) {
  .talk + .talk {
    flex: 0 0 clamp(290px, 38%, 420px);
    border-inline-start: 1px solid var(--_line);
  }
}

@container stage (width < 640px) {
  .talk:has(+ .talk) {
    display: none;
  }
}

.talk + .talk .canvas {
  margin-bottom: auto;
}

.failure.refused {
  flex: none;
  max-height: 25%;
  overflow: auto;
}

.pins {
  display: flex;
  gap: 4px;
  align-items: center;
  padding-inline: 16px 10px;
  border-bottom: 1px solid var(--_line);
  background: var(--_sunken);
}

.pinned {
  display: flex;
  flex: 1;
  gap: 8px;
  align-items: center;
  min-width: 0;
  min-height: 38px;
  padding: 0;
  border: 0;
  background: none;
  font-size: 0.87em;
  outline-offset: -2px;
}

.pinned svg {
  color: var(--_accent);
}

.pinned span {
  overflow: hidden;
  text-overflow: ellipsis;
  white-space: nowrap;
}

.header .portrait {
  width: 36px;
  height: 36px;
  margin-inline-end: 8px;
}

.subject {
  flex: 1;
  min-width: 0;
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

/* A narrow chat shows either the list or the conversation. */

@container roost (max-width: 539px) {
  .panes.split {
    grid-template-columns: minmax(0, 1fr);
  }

  .split :is(.side, .search) {
    border: 0;
  }

  .split[data-view="talk"] :is(.side, .search),
  .split[data-view="list"] .stage,
  .split .unchosen {
    display: none;
  }

  /* The list's modal dialog would disappear with it, and still block the page. */
  .partner-has-dialog .split[data-view="talk"] .side {
    display: grid;
    position: absolute;
    width: 0;
    height: 0;
    overflow: hidden;
    visibility: hidden;
  }

  .split .back {
    display: flex;
  }
}

/* Messages */

.scene {
  flex: 1;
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

.partial {
  padding: 6px;
  text-align: center;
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
  z-index: 1;
  inset-inline-end: 16px;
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

/* The hidden indicator keeps its space, so that nothing moves when somebody starts typing. */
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

@media (forced-colors: active) {
  .bubble,
  .send,
  .highlighted .line::before {
    border: 1px solid;
  }
}

.details {
  display: flex;
  gap: 8px;
}

.details > :not(.topic) {
  flex: none;
}

.details > .topic + .detail:not(.online, :empty)::before {
  margin-inline-end: 8px;
  content: "·";
}

.topic,
.forwarded {
  overflow: hidden;
  text-overflow: ellipsis;
  white-space: nowrap;
}

.kept {
  color: var(--_ink);
  white-space: pre-wrap;
}

/* A thread beside its conversation shows its own. */
.talk:has(+ .talk .refused) .refused {
  display: none;
}

.slow {
  padding: 0 4px 6px;
  color: var(--_ink-2);
  font-size: 0.8em;
}
`
