// The styles of `<roost-conversations>`.

export const LIST_STYLE = `
.root {
  contain-intrinsic-size: 280px 520px;
}

.conversations {
  display: flex;
  flex: 1;
  flex-direction: column;
  min-height: 0;
}

.header {
  padding-inline-end: 6px;
}

.heading {
  flex: 1;
}

.list {
  flex: 1;
  overflow-y: auto;
  overscroll-behavior: contain;
  scrollbar-width: thin;
}

.chat {
  display: grid;
  grid-template: "avatar title time" auto "avatar said unread" auto / auto minmax(0, 1fr) auto;
  align-content: center;
  padding: 0 12px;
  line-height: 1.4;
  cursor: pointer;
}

.chat > * {
  pointer-events: none;
}

.chat:hover {
  background: var(--_sunken);
}

.chat[aria-selected="true"] {
  background: var(--_accent-soft);
}

.chat:focus-visible {
  outline-offset: -2px;
}

.portrait {
  grid-area: avatar;
  align-self: center;
  margin-inline-end: 10px;
}

.title,
.said {
  overflow: hidden;
  text-overflow: ellipsis;
  white-space: nowrap;
}

.title {
  grid-area: title;
  font-weight: 600;
}

/* The mark of a guest or bot stays in sight, also after a namesake's ID. */
.title:has(.named) {
  display: flex;
  gap: 0.3em;
}

.title:has(.named) > * {
  min-width: 0;
  overflow: hidden;
  text-overflow: ellipsis;
}

.chat > .title > .named {
  flex: 1 1 50%;
  min-width: 4em;
}

.said {
  grid-area: said;
  color: var(--_ink-2);
  font-size: 0.87em;
  line-height: 1.55;
}

.time {
  grid-area: time;
  align-self: center;
  margin-inline-start: 8px;
  color: var(--_ink-2);
  font-size: 0.8em;
  font-variant-numeric: tabular-nums;
}

.time svg {
  display: inline;
  margin-inline-end: 2px;
  vertical-align: -1px;
}

.badges {
  grid-area: unread;
  justify-self: end;
}

.unsent {
  color: var(--_bad);
}

.ways {
  padding: 4px;
  border-bottom: 1px solid var(--_line);
}

.ways button {
  display: flex;
  gap: 8px;
  align-items: center;
  width: 100%;
  min-height: 34px;
  padding: 0 12px;
  border: 0;
  border-radius: 8px;
  background: none;
  color: var(--_ink-2);
  text-align: inherit;
  outline-offset: -2px;
}

.ways button:hover {
  background: var(--_sunken);
}

@media (pointer: coarse) {
  .ways button {
    min-height: 44px;
  }
}

.ways kbd,
[data-keys]::after {
  margin-inline-start: auto;
  color: var(--_ink-3);
  font: inherit;
  font-size: 0.8em;
}

[data-keys]::after {
  content: attr(data-keys);
}

.told:not(:empty) {
  padding: 6px 16px;
  background: var(--_accent-soft);
  font-size: 0.87em;
}

.chat:has(.unread[hidden]):not(:has(.at)) .said {
  grid-column-end: -1;
}

@container roost (max-width: 259px) {
  .ways kbd {
    display: none;
  }
}

@container roost (max-width: 219px) {
  .portrait[data-url=""] {
    display: none;
  }

  .chat:has([data-url=""]) {
    padding-inline-start: 16px;
  }

  .header {
    gap: 0;
    padding-inline-end: 2px;
  }

  .icon-button {
    width: 30px;
  }
}

@media (forced-colors: active) {
  .chat[aria-selected="true"] {
    border-inline-start: 4px solid;
  }
}

.namesake,
.topic {
  font-weight: 400;
}

.chat > .outlet {
  grid-area: 1 / 1 / -1 / -1;
  max-height: 64px;
  overflow: hidden;
}
`
