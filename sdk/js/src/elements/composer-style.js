// The styles of the message composer.

export const COMPOSER_STYLE = `
.talk > .failure:not(:empty) {
  padding: 0 24px 6px;
}

.composer {
  position: relative;
  padding: 0 12px max(12px, env(safe-area-inset-bottom));
}

.about {
  display: flex;
  gap: 8px;
  align-items: center;
  justify-content: space-between;
  padding-inline-start: 12px;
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
  gap: 2px;
  align-items: flex-end;
  padding: 4px;
  padding-inline-start: 16px;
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

.tray {
  padding-inline-start: 12px;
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
  padding-inline-end: 5px;
  color: var(--_ink-2);
}

.tray .local {
  flex: none;
  width: 56px;
  height: 56px;
  margin-block: 2px;
  border-radius: 8px;
  object-fit: cover;
}

.tray .file-name {
  flex: 1;
  color: var(--_ink);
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

.composer > .failure:not(:empty) {
  padding: 0 12px 4px;
}

.write:placeholder-shown {
  overflow: hidden;
  text-align: var(--_start);
  white-space: nowrap;
}

.read-only {
  padding: 16px;
  border-top: 1px solid var(--_line);
  background: var(--_sunken);
  color: var(--_ink-2);
  font-size: 0.93em;
  text-align: center;
}

.join {
  display: flex;
  flex-wrap: wrap;
  gap: 8px 16px;
  align-items: center;
  justify-content: center;
  padding-bottom: max(16px, env(safe-area-inset-bottom));
  overflow-wrap: anywhere;
}

.composer .hint:empty {
  padding: 0;
}

.portrait.everybody {
  --_tint: var(--_accent);
}

.recording {
  display: flex;
  flex: 1;
  gap: 8px;
  align-items: center;
  min-height: 34px;
  font-variant-numeric: tabular-nums;
}

.recording::before {
  width: 10px;
  height: 10px;
  border-radius: 50%;
  background: var(--_bad);
  content: "";
}

.tray audio {
  width: min(50%, 280px);
  height: 32px;
}

.suggestions {
  position: absolute;
  z-index: 2;
  inset-inline: 12px;
  bottom: calc(100% + 4px);
  max-width: 340px;
  margin: 0;
  padding: 4px;
  border: 1px solid var(--_line);
  border-radius: 12px;
  background: var(--_surface);
  box-shadow: 0 4px 16px rgb(0 0 0 / 16%);
  cursor: pointer;
}

.suggestions > * {
  min-height: 40px;
}

.suggestions [aria-selected="true"] {
  background: var(--_accent-soft);
  outline: 1px solid transparent;
}
`
