// Highlights search matches in a text excerpt with `<mark>` elements.

import { el } from './dom.js'
import { exposed } from './file.js'

/** @typedef {import('../search.js').SearchRange} Range */

/** At most this much of a text is shown, in UTF-16 code units. */
const MAX_EXCERPT_LENGTH = 300
/** From here on, most characters are twice as wide as a Latin letter. */
const FIRST_WIDE = 0x2e80

/** Whether a cut at this index would split a character. @param {string} text @param {number} index */
const splits = (text, index) => /^[\udc00-\udfff]/.test(text.charAt(index))

/** Where to begin so that a match is near the start. @param {string} text @param {number} match @param {number} contextWidth */
function startOf(text, match, contextWidth) {
  let start = match
  for (let width = 0; start > 0 && (width < contextWidth || splits(text, start)); start--)
    width += text.charCodeAt(start - 1) >= FIRST_WIDE ? 2 : 1
  if (!start) return 0
  const space = text.slice(start - 1, match).search(/\s/)
  return start + Math.max(0, space)
}

/**
 * The part of a text around its first match, with ellipses where it is cut.
 * @param {string} text
 * @param {Range[]} ranges
 * @param {number} contextWidth the amount of context before the first match, in widths of a Latin letter
 * @returns {(string | HTMLElement)[]} children for `el`
 */
export function marked(text, ranges, contextWidth) {
  const start = startOf(text, ranges[0]?.[0] ?? 0, contextWidth)
  const end = Math.min(
    text.length,
    start + MAX_EXCERPT_LENGTH + Number(splits(text, start + MAX_EXCERPT_LENGTH)),
  )
  /** @type {(string | HTMLElement)[]} */
  const parts = start ? ['…'] : []
  let done = start
  for (const [from, to] of ranges) {
    if (from >= end) break
    parts.push(text.slice(done, from), el('mark', { part: 'match' }, text.slice(from, Math.min(to, end))))
    done = to
  }
  return [...parts, text.slice(done, end), end < text.length ? '…' : '']
}

/**
 * Like `marked`, for a body that is shown without its markup. If that would hide a match, as in a link's address, the
 * body is shown as it was written.
 * @param {string} plain @param {string} body @param {Range[]} ranges in `body` @param {number} contextWidth
 */
export function markedPlain(plain, body, ranges, contextWidth) {
  /** @type {Range[]} */
  const moved = []
  for (const [from, to] of ranges) {
    const match = body.slice(from, to)
    const pieces = plain.split(match)
    const before = pieces.slice(0, body.slice(0, from).split(match).length).join(match).length
    if (pieces.length !== body.split(match).length || before < (moved.at(-1)?.[1] ?? 0))
      return marked(body, ranges, contextWidth)
    moved.push([before, before + match.length])
    if (before > moved[0][0] + MAX_EXCERPT_LENGTH) break
  }
  return marked(plain, moved, contextWidth)
}

/**
 * Like `marked`, for a file name. Invisible characters are replaced, so that they cannot disguise the extension.
 * @param {{ name: string }} file @param {Range[]} ranges @param {number} contextWidth
 */
export const markedName = ({ name }, ranges, contextWidth) => marked(exposed(name), ranges, contextWidth)
