// Parser rules that find TeX formulas in Markdown. They apply only if the page draws formulas (`env.math`), so that
// dollar signs are otherwise left alone.

/** @import { BlockState, InlineState } from '../vendor/markdown-it.js' */

/** A longer formula is left as text, which bounds the search for its end. */
const MAX_LINES = 100
/** `$$x$$`, `\(x\)` and `$x$`. As in Pandoc, prices such as "$5 or $6" are no formula. */
const INLINE = /\$\$([^$]{1,1000})\$\$|\\\((.{1,1000}?)\\\)|\$(?!\s)([^$`\n]{0,1000}[^$`\s\\])\$(?!\d)/y

/** @param {InlineState} state @param {boolean} silent */
export function inlineFormula(state, silent) {
  INLINE.lastIndex = state.pos
  const match = state.env.math && INLINE.exec(state.src)
  if (!match || INLINE.lastIndex > state.posMax) return false
  const [markup, ...contents] = match
  if (!silent) Object.assign(state.push('math_inline', '', 0), { markup, content: contents.join('').trim() })
  state.pos += markup.length
  return true
}

/** Lines from `$$` to `$$`, or from `\[` to `\]`. @param {BlockState} state @param {number} start @param {number} end @param {boolean} silent */
export function blockFormula(state, start, end, silent) {
  if (!state.env.math) return false
  const lineAt = (/** @type {number} */ n) =>
    state.src.slice(state.bMarks[n] + state.tShift[n], state.eMarks[n]).trim()
  let markup = lineAt(start)
  const close = markup.startsWith('$$') ? '$$' : markup.startsWith('\\[') && '\\]'
  if (!close) return false
  let next = start + 1
  while (!markup.includes(close, 2) && next < Math.min(end, start + MAX_LINES))
    markup += `\n${lineAt(next++)}`
  if (markup.length < 5 || markup.indexOf(close, 2) !== markup.length - 2) return false
  if (silent) return true
  Object.assign(state.push('math_block', '', 0), { markup, content: markup.slice(2, -2).trim() })
  state.line = next
  return true
}
