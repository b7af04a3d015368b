// The styles of a message's row.

export const MESSAGE_STYLE = `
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
  align-items: flex-start;
}

.mine :is(.line, .spot) {
  flex-direction: row-reverse;
}

.portrayed :is(.line, .below, .waiting) {
  padding-inline-start: 36px;
}

.line > .portrait {
  position: absolute;
  inset-inline-start: 0;
  width: 28px;
  height: 28px;
  font-size: 0.8em;
}

.below {
  display: flex;
  flex-wrap: wrap;
  gap: 4px;
  align-items: center;
}

.below:not(:empty) {
  padding-block: 3px 2px;
}

.bubble {
  position: relative;
  flex: none;
  max-width: min(86%, 36em);
  padding: 7px 12px 8px;
  border-radius: var(--roost-bubble-radius, 16px);
  background: var(--_other);
  color: var(--_on-other);
  line-height: 1.4;
  overflow-wrap: anywhere;
}

.content {
  display: flow-root;
  text-align: start;
  white-space: pre-wrap;
  /* Each line takes its direction from its own text. */
  unicode-bidi: plaintext;
}

/* It stays last, so a long one would push new messages out of sight. */
.unsent .content {
  max-height: 11.2em;
  overflow: hidden;
}

.bubble .text {
  unicode-bidi: normal;
}

.theirs .bubble.mentioned {
  box-shadow: inset 0 0 0 1px color-mix(in srgb, var(--_accent) 55%, transparent);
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

.row[data-chosen] .bubble,
.row:focus-visible :is(.bubble, .change) {
  outline: 2px solid var(--_accent);
  outline-offset: 2px;
}

.sender {
  display: block;
  font-size: 0.87em;
  font-weight: 600;
}

.origin {
  display: flex;
  gap: 4px;
  align-items: center;
  font-size: 0.87em;
  font-style: italic;
}

.change {
  color: var(--_ink-3);
  font-size: 0.87em;
  text-align: center;
  overflow-wrap: anywhere;
}

.change .when {
  font-size: 0.85em;
  white-space: nowrap;
}

.withdrawn .text {
  text-decoration: line-through;
}

.waiting {
  color: var(--_ink-2);
  font-size: 0.87em;
}

.waiting .text-button {
  font-size: 1em;
}

.unrelayed {
  padding-block: 1px 3px;
  font-size: 0.78em;
  overflow-wrap: anywhere;
}

.mine .waiting {
  text-align: var(--_end);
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

.system .content {
  text-align: center;
}

.row.system .meta {
  opacity: 1;
}

.system .spot {
  justify-content: flex-end;
  width: 36px;
  position: absolute;
  inset-inline-end: 0;
}

.row .bubble.custom {
  border: 1px solid var(--_line-strong);
  border-radius: var(--roost-bubble-radius, 16px);
  background: var(--_surface);
  color: var(--_ink);
  font-size: 1em;
  text-align: var(--_start);
}

.meta {
  display: inline-flex;
  float: inline-end;
  gap: 3px;
  align-items: center;
  min-height: 15px;
  margin-block: 7px -4px;
  margin-inline: 10px -2px;
  user-select: none;
  font-size: 0.74em;
  font-variant-numeric: tabular-nums;
  line-height: 1.2;
  white-space: pre;
  opacity: 0.92;
}

/* Reserves the width of the delivery tick, so that a message wraps alike for sender and recipient. */
.theirs .meta {
  padding-inline-start: 18px;
  opacity: 0.75;
}

/* The action bar is beside its bubble, and covers no text. Actions that do not fit are only in the menu. */
.spot {
  container: spot / inline-size;
  z-index: 1;
  display: flex;
  flex: 1;
  align-items: flex-start;
  min-width: 0;
  height: 0;
}

.acts {
  margin-inline: 2px;
  display: flex;
  flex: none;
  visibility: hidden;
  border: 1px solid var(--_line);
  border-radius: 10px;
  background: var(--_surface);
  box-shadow: 0 2px 8px rgb(0 0 0 / 14%);
  user-select: none;
}

.row:hover .acts,
.row:focus-within .acts {
  visibility: visible;
}

/* On touch screens a long press opens the menu, and its button remains only for screen readers. */
.touch .acts {
  visibility: visible;
  clip-path: inset(50%);
  pointer-events: none;
}

.touch .act:not(.more) {
  display: none;
}

.touch .row {
  -webkit-user-select: none;
  user-select: none;
}

@container spot (width < 324px) {
  .acts .emoji:nth-child(n + 4) {
    display: none;
  }
}

@container spot (width < 260px) {
  .acts .emoji:nth-child(n + 2) {
    display: none;
  }
}

@container spot (width < 196px) {
  .mine .acts .emoji {
    display: none;
  }
}

@container spot (width < 164px) {
  .acts :is([part="thread"], [part="report"]) {
    display: none;
  }
}

@container spot (width < 132px) {
  .mine .acts [part="reply"] {
    display: none;
  }
}

@container spot (width < 100px) {
  .acts .act:not(.more) {
    display: none;
  }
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
  min-width: 0;
}

.mine :is(.below, .reactions) {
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

/* The user's own reaction also has a border, so that colour is not the only cue. */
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
  text-align: var(--_end);
  overflow-wrap: anywhere;
}

.error > * {
  font-size: 1em;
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

.divider.fresh {
  display: flex;
  gap: 10px;
  align-items: center;
  color: var(--_accent);
  font-weight: 600;
}

.fresh::before,
.fresh::after {
  flex: 1;
  border-top: 1px solid;
  opacity: 0.5;
  content: "";
}

.pill {
  display: flex;
  gap: 4px;
  align-items: center;
  min-height: 28px;
  padding-block: 0;
  padding-inline: 8px 12px;
  border: 1px solid var(--_line-strong);
  border-radius: 14px;
  background: var(--_surface);
  font-size: 0.87em;
  font-weight: 500;
}

[data-icon="stop"] {
  fill: currentColor;
}
`
