// The styles of a chat's search.

export const SEARCH_STYLE = `
.search {
  display: flex;
  flex-direction: column;
  min-width: 0;
  min-height: 0;
  overflow-y: auto;
  border-inline-end: 1px solid var(--_line);
  scrollbar-width: thin;
}

.search .header {
  gap: 4px;
  padding-inline: 12px 6px;
}

.search .field {
  min-width: 0;
  min-height: 36px;
  padding: 4px 10px;
}

.filters {
  display: grid;
  grid-template-columns: minmax(0, 1fr);
  gap: 4px;
  padding: 8px 12px 0;
}

.filters select {
  text-overflow: ellipsis;
}

.filters summary {
  width: fit-content;
  padding: 3px 0;
  color: var(--_ink-2);
  font-size: 0.87em;
  cursor: pointer;
}

.narrowing {
  display: grid;
  grid-template-columns: repeat(2, minmax(0, 1fr));
  gap: 8px;
  padding: 4px 0 8px;
}

.narrowing > :first-child {
  grid-column: 1 / -1;
}

.narrowing .labelled {
  grid-template-columns: minmax(0, 1fr);
  gap: 2px;
}

.narrowing .field[type="date"] {
  padding-inline: 6px 2px;
  font-size: 1em;
}

.senders {
  grid-column: 1 / -1;
  color: var(--_ink-2);
}

.senders:empty {
  display: none;
}

.count:not(:empty),
.hint,
.search > .failure:not(:empty) {
  padding: 4px 12px;
  font-size: 0.87em;
}

.count,
.hint {
  color: var(--_ink-3);
}

.count {
  font-weight: 600;
}

.incomplete:not(:empty) {
  margin: 0 12px 6px;
  padding: 6px 10px;
  border-radius: 8px;
  background: color-mix(in srgb, #f3b43a 24%, var(--_surface));
  font-size: 0.87em;
}

.hits {
  flex: 1 0 80px;
  overflow-y: auto;
  overscroll-behavior: contain;
  scrollbar-width: thin;
}

.hit {
  display: grid;
  grid-template-columns: minmax(0, 1fr) auto;
  column-gap: 8px;
  align-content: center;
  padding: 0 12px;
  overflow: hidden;
  border-top: 1px solid var(--_line);
  font-size: 0.93em;
  line-height: 1.4;
  cursor: pointer;
}

/* A child that is replaced between a press and its release would swallow the click. */
.hit > * {
  pointer-events: none;
}

.hit:hover {
  background: var(--_sunken);
}

.hit[aria-selected="true"] {
  background: var(--_accent-soft);
}

.hit:focus-visible {
  outline-offset: -2px;
}

.whence {
  overflow: hidden;
  color: var(--_ink-2);
  text-overflow: ellipsis;
  white-space: nowrap;
}

.whence b {
  color: var(--_ink);
  font-weight: 600;
}

.when {
  align-self: center;
  color: var(--_ink-2);
  font-size: 0.87em;
  font-variant-numeric: tabular-nums;
}

.excerpt {
  display: -webkit-box;
  grid-column: 1 / -1;
  overflow: hidden;
  overflow-wrap: anywhere;
  -webkit-box-orient: vertical;
  -webkit-line-clamp: 2;
}

.excerpt.short {
  display: block;
  text-overflow: ellipsis;
  white-space: nowrap;
}

.excerpt svg {
  display: inline;
  margin-inline-end: 4px;
  vertical-align: -2px;
}

mark {
  border-radius: 2px;
  background: var(--roost-match, color-mix(in srgb, #f3b43a 40%, var(--_surface)));
  color: inherit;
  font-weight: 600;
}

.further {
  display: flex;
  flex-wrap: wrap;
  gap: 8px;
}

.further:has(.button:not([hidden])) {
  padding: 8px 12px;
}

.further .button {
  flex: 1;
  min-height: 34px;
}

@media (forced-colors: active) {
  .hit[aria-selected="true"] {
    border-inline-start: 4px solid;
  }
}
`
