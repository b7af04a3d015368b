// The styles of dialogs, menus and lists of people.

export const DIALOG_STYLE = `
dialog:modal {
  visibility: visible;
}

dialog.sheet {
  overflow-wrap: anywhere;
  width: min(440px, calc(100vw - 32px));
  max-height: calc(100dvh - 32px);
  padding: 24px;
  overflow: auto;
  border: 0;
  border-radius: 16px;
  background: var(--_surface);
  box-shadow: 0 0 0 1px var(--_line), 0 16px 40px rgb(0 0 0 / 25%);
  color: var(--_ink);
}

dialog.sheet.wide {
  width: min(720px, calc(100vw - 32px));
}

dialog.sheet::backdrop {
  background: rgb(8 14 20 / 45%);
}

dialog.sheet > header {
  display: flex;
  gap: 16px;
  align-items: center;
  justify-content: space-between;
  margin-block: -8px 16px;
  margin-inline-end: -8px;
}

dialog.sheet h2 {
  font-size: 1.2em;
}

dialog.sheet form,
dialog.sheet .stack {
  grid-template-columns: minmax(0, 1fr);
  display: grid;
  gap: 16px;
}

dialog.sheet .actions {
  display: flex;
  flex-wrap: wrap;
  gap: 8px;
  justify-content: flex-end;
}

.choices {
  display: grid;
  gap: 8px;
}

.choices legend {
  padding: 0;
  margin-bottom: 4px;
  font-size: 0.87em;
  font-weight: 500;
}

.choices label {
  display: flex;
  gap: 8px;
  align-items: center;
  min-height: 32px;
}

.choices input {
  flex: none;
  margin: 0;
  width: 18px;
  height: 18px;
  accent-color: var(--_fill);
}

.choices small {
  display: block;
  color: var(--_ink-2);
  line-height: 1.35;
}

.levels {
  display: flex;
  flex-wrap: wrap;
  gap: 0 16px;
}

.described {
  white-space: pre-wrap;
}

.trait {
  display: inline-block;
  margin-inline-end: 4px;
  color: var(--_ink-2);
  vertical-align: -2px;
}

.badges {
  display: flex;
  gap: 4px;
  margin-inline-start: 8px;
}

.at {
  color: var(--_accent);
  font-weight: 700;
  line-height: 20px;
}

/* Its height is fixed, so that the field stays in place while the results change. */
dialog.chooser[open] {
  display: flex;
  flex-direction: column;
  width: min(520px, calc(100vw - 16px));
  max-width: none;
  height: 600px;
}

dialog.sheet.chooser > .stack {
  display: flex;
  flex: 1;
  flex-direction: column;
  gap: 8px;
  min-height: 0;
}

.chooser .found {
  position: relative;
  flex: 1;
  min-height: 88px;
  margin-inline: -8px;
  padding-inline: 8px;
}

/* Enter in the field chooses it. */
.chooser:has(.field:focus) .people > .choice:first-child {
  background: var(--_accent-soft);
}

.channels li {
  display: flex;
  gap: 8px;
  align-items: center;
  border-top: 1px solid var(--_line);
}

.channels .choice {
  margin-inline-start: -8px;
  padding: 8px;
  border: 0;
  border-radius: 8px;
  background: none;
  text-align: inherit;
  outline-offset: -2px;
}

.channels b {
  font-weight: 600;
}

.slide:has(img:not([hidden])) {
  cursor: zoom-in;
  outline-offset: -2px;
}

.viewer > .slide.zoomed {
  display: flex;
  overflow: auto;
  cursor: grab;
  touch-action: auto;
}

.viewer > .zoomed > img {
  position: static;
  flex: none;
  width: var(--_zoomed);
  height: auto;
  margin: auto;
}

.pager [aria-disabled] {
  opacity: 0.4;
}

dialog h3 {
  margin: 0 0 4px;
  color: var(--_ink-2);
  font-size: 0.87em;
  font-weight: 600;
}

.aside {
  color: var(--_ink-3);
}

.identity {
  display: flex;
  gap: 12px;
  align-items: center;
  font-size: 1.1em;
  font-weight: 600;
}

.people {
  margin-inline: -8px;
}

.people > *,
[role="menuitem"] {
  display: flex;
  gap: 10px;
  align-items: center;
  width: 100%;
  min-height: 44px;
  padding: 2px 8px;
  border: 0;
  border-radius: 8px;
  background: none;
  text-align: inherit;
  outline-offset: -2px;
}

.people > * > .portrait {
  width: 32px;
  height: 32px;
  font-size: 0.87em;
}

.people > button > svg {
  margin-inline: 6px;
}

@media (hover: hover) {
  .people > :not(li):hover,
  .channels .choice:hover,
  .menu button:hover {
    background: color-mix(in srgb, var(--_ink) 6%, var(--_surface));
  }
}

.who {
  flex: 1;
  min-width: 0;
  line-height: 1.3;
}

.who > * {
  display: block;
  overflow: hidden;
  text-overflow: ellipsis;
  white-space: nowrap;
}

.who small {
  color: var(--_ink-2);
}

.danger {
  color: var(--_bad);
}

.primary.danger {
  --_fill: var(--roost-error, #b3261e);
  --_on-fill: #ffffff;
}

[role="switch"]::after {
  width: 36px;
  height: 20px;
  border-radius: 10px;
  background:
    radial-gradient(circle, #ffffff 7px, transparent 8px) var(--_start) / 20px no-repeat var(--_line-strong);
  forced-color-adjust: none;
  content: "";
}

[role="switch"][aria-checked="true"]::after {
  background-color: var(--_fill);
  background-position: var(--_end);
}

.picker {
  display: flex;
  flex-direction: column;
  gap: 8px;
  height: min(340px, 50dvh);
}

.found {
  overflow-y: auto;
  scrollbar-width: thin;
}

.tickbox {
  border: 1px solid var(--_ink-3);
  border-radius: 5px;
  color: var(--_on-fill);
}

[aria-checked="true"] > .tickbox {
  border-color: var(--_fill);
  background: var(--_fill);
}

[aria-checked="false"] > .tickbox svg {
  visibility: hidden;
}

.chips {
  margin-top: auto;
  display: flex;
  flex: none;
  flex-wrap: wrap;
  gap: 4px;
  max-height: 30%;
  overflow-y: auto;
}

.chips button {
  display: flex;
  gap: 4px;
  align-items: center;
  min-height: 28px;
  padding: 0 10px;
  border: 0;
  border-radius: 14px;
  background: var(--_accent-soft);
  font-size: 0.87em;
  outline-offset: -2px;
}

.menu {
  inset: 0 auto auto 0;
  width: 264px;
  max-height: calc(100dvh - 16px);
  margin: 0;
  padding: 0;
  border: 1px solid var(--_line);
  border-radius: 12px;
  background: var(--_surface);
  box-shadow: 0 8px 28px rgb(0 0 0 / 22%);
  color: var(--_ink);
  -webkit-user-select: none;
  user-select: none;
}

.menu > div {
  padding: 6px;
}

.menu::backdrop {
  background: none;
}

.menu button {
  min-height: 34px;
}

.menu.docked {
  inset: auto 0 0;
  width: 100%;
  max-width: 480px;
  margin-inline: auto;
  padding: 4px 8px max(8px, env(safe-area-inset-bottom));
  border-radius: 16px 16px 0 0;
}

.menu.docked::backdrop {
  background: rgb(8 14 20 / 45%);
}

.caption {
  padding: 10px 14px 0;
  overflow: hidden;
  color: var(--_ink-2);
  font-size: 0.87em;
  text-overflow: ellipsis;
  white-space: nowrap;
}

.docked button {
  -webkit-tap-highlight-color: transparent;
  min-height: 44px;
}

.palette {
  display: grid;
  grid-template-columns: repeat(7, 1fr);
  margin-bottom: 4px;
  padding-bottom: 4px;
  border-bottom: 1px solid var(--_line);
}

.palette button {
  padding: 0;
  border: 0;
  border-radius: 8px;
  background: none;
  font-size: 1.3em;
  outline-offset: -2px;
}

.palette [aria-checked="true"] {
  background: var(--_accent-soft);
  box-shadow: inset 0 0 0 1px var(--_accent);
}
`
