// Renders `text/markdown` messages with a fixed set of safe elements. Raw HTML stays text, and an image becomes a link.

import { button, copy } from './controls.js'
import { icon } from './dom.js'
import { blockFormula, inlineFormula } from './formulas.js'
import { link, linkify } from './links.js'
import { h } from './render.js'
import { lookbehind } from './support.js'

/** @import MarkdownIt, { InlineState, Token } from '../vendor/markdown-it.js' */
/** @import { Context } from './context.js' */
/** @import { Mention } from './links.js' */
/** @import { Content } from './render.js' */
/** @import { Message } from '../types.js' */

export const MARKDOWN = 'text/markdown'

/** Markdown with more tokens or deeper nesting is shown as text, since drawing it would stall the page. */
const [MAX_TOKENS, MAX_DEPTH] = [20_000, 30]
/** The pause before the parser is requested again, and how long a button says "Copied", in milliseconds. */
const [RETRY_MS, COPIED_MS] = [5_000, 2_000]
const [OPEN_BOX, TICKED_BOX] = ['☐', '☑']
const TAGS = new Set(['p', 'ul', 'li', 'blockquote', 'thead', 'tbody', 'tr', 'strong', 'em', 's'])
/** Underscores before a word of a web address, as in `https://example.org/__init__.py`. */
const IN_ADDRESS = lookbehind(
  String.raw`(?=_)(?<=(?:https?://|www\.)[\w./:?#&=%+~@-]{1,300})_{1,3}(?=[a-z\d])`,
  'iy',
)
/** Asterisks in code, bullets and arithmetic, which do not start emphasis. */
const NO_EMPHASIS = lookbehind(
  String.raw`\x60[^\x60]*\x60|\s\*+\s|^\* |(?<=\w)\*(?=\w)|(?<=\d)\*\*(?=\d)`,
  'g',
)
const SINGLE_STAR = lookbehind(String.raw`(?<!\*)\*(?!\*)`)

/** @type {MarkdownIt | undefined} */
let parser
let isRequested = false
let hasFailed = false
/** The redraw callbacks to call when the parser has loaded. @type {Set<() => void>} */
const loadListeners = new Set()
/** For each combination of the parser's two options. @type {WeakMap<Message, Token[] | undefined>[]} */
const tokenCaches = Array.from({ length: 4 }, () => new WeakMap())
/** The rules that surprise people who chat: `[note]: text` would vanish, and a line above `-` would become a heading. */
const DOCUMENT_RULES = ['reference', 'lheading']
/** A line with none of these needs no parser. */
const SYNTAX = /[\n\\`*_~[<&$]|^\s*([-+#>]|\d+[.)])/

/**
 * A parser rule that keeps underscores in a URL literal. As emphasis, they would cut the link short.
 * @param {InlineState} state @param {boolean} silent
 */
function keepInAddress(state, silent) {
  IN_ADDRESS.lastIndex = state.pos
  const marks = IN_ADDRESS.exec(state.src)?.[0] ?? ''
  if (!silent) state.pending += marks
  state.pos += marks.length
  return marks !== ''
}

/** @param {{ content_type?: string }} message */
export const isMarkdown = ({ content_type = '' }) => /^text\/markdown\s*(;|$)/i.test(content_type)

export async function loadParser() {
  if (isRequested) return
  isRequested = true
  try {
    const { default: Parser, cjk } = await import('../vendor/markdown-it.js')
    // The parser silently drops content beyond its nesting limit, so set that above ours.
    parser = new Parser({ html: false, maxNesting: MAX_DEPTH + 2 })
    cjk(parser)
    parser.inline.ruler.before('emphasis', 'address', keepInAddress)
    parser.inline.ruler.before('escape', 'math', inlineFormula)
    parser.block.ruler.before('fence', 'math', blockFormula, { alt: ['paragraph'] })
  } catch {
    hasFailed = true
    setTimeout(() => (isRequested = false), RETRY_MS)
  }
  for (const changed of loadListeners) changed()
  loadListeners.clear()
}

/**
 * The format in which a message can be rendered now. The first Markdown message starts loading the parser.
 * @param {Context} context @param {Message} message
 */
export function formatOf(context, message) {
  const { body } = message
  if (body === undefined || !isMarkdown(message)) return 'text'
  if (context.writesMarkdown && !SYNTAX.test(body)) return 'text'
  if (parser) return 'markdown'
  loadListeners.add(context.changed)
  loadParser()
  return hasFailed ? 'text' : 'pending'
}

/**
 * Closes or hides unfinished syntax at the end of a streaming text, so that no raw markup flashes.
 * @param {string} text @param {boolean} [isStreaming]
 */
function closeOpenSyntax(text, isStreaming) {
  const isOdd = (/** @type {string} */ within, /** @type {RegExp} */ mark) =>
    within.split(mark).length % 2 === 0
  if (isOdd(text, /^ *(?:```|~~~)/m)) return text.replace(/\n *`{1,2}$/, '')
  const lines = text.trimEnd().split('\n')
  let rows = 0
  while (lines.at(-1 - rows)?.startsWith('|')) rows++
  if (isStreaming && rows && rows < 3) return lines.slice(0, -rows).join('\n')
  let last = (lines.pop() ?? '')
    .replace(/^ *[-=]+$/, '')
    .replace(/[*`~]{1,3}$/, '')
    .trimEnd()
  if (isOdd(last, /`/)) last += '`'
  else last = last.replace(/!?\[([^[\]]*)\]\([^()]*$/, '$1')
  const prose = last.replace(NO_EMPHASIS, '')
  if (isOdd(prose, SINGLE_STAR)) last += '*'
  if (isOdd(prose, /\*\*/)) last += '**'
  if (isOdd(prose, /~~/)) last += '~~'
  return [...lines, last].join('\n')
}

/** Replaces `[ ]` and `[x]` at the start of a list item by a box, which is also what plain text shows. @param {Token[]} tokens */
function markTasks(tokens) {
  for (const [at, item] of tokens.entries()) {
    const first = item.type === 'list_item_open' && tokens[at + 1].type === 'paragraph_open' && tokens[at + 2]
    if (!first) continue
    if (first.type !== 'text' || !/^\[[ x]\] /i.test(first.content)) continue
    first.content = (first.content[1] === ' ' ? OPEN_BOX : TICKED_BOX) + first.content.slice(3)
    item.info = first.info = 'task'
  }
}

/**
 * A message's block and inline tokens in one flat list; `undefined` if it is shown as plain text.
 * @param {Context} context @param {Message} message
 */
function tokensOf(context, message) {
  if (formatOf(context, message) !== 'markdown' || !parser) return undefined
  const math = Boolean(context.host.extension('renderCode'))
  const tokenCache = tokenCaches[Number(math) + 2 * Number(context.writesMarkdown)]
  if (!tokenCache.has(message)) {
    parser[context.writesMarkdown ? 'disable' : 'enable'](DOCUMENT_RULES)
    const { body = '', streaming, interrupted } = message
    const tokens = parser
      .parse(streaming || interrupted ? closeOpenSyntax(body, streaming) : body, { math })
      .flatMap((token) => (token.type === 'inline' ? (token.children ?? []) : token))
    markTasks(tokens)
    let depth = 0
    const isShallow = (/** @type {Token} */ { nesting }) => {
      depth += nesting
      return depth <= MAX_DEPTH
    }
    tokenCache.set(message, tokens.length <= MAX_TOKENS && tokens.every(isShallow) ? tokens : undefined)
  }
  return tokenCache.get(message)
}

/** A Markdown message as one line of plain text. @param {Context} context @param {Message} message */
export const plainTextOf = (context, message) =>
  tokensOf(context, message)
    ?.map(({ type, content }) => (/^(text|strong|em|s|link)(_|$)/.test(type) ? content : content || ' '))
    .join('')
    .replace(/\s+/g, ' ')
    .trim()

/**
 * @param {Context} context @param {Message} message @param {Mention[]} mentions
 * @param {string} owner unique among the messages on the screen
 * @returns {Content[] | undefined}
 */
export function drawMarkdown(context, message, mentions, owner) {
  const tokens = tokensOf(context, message)?.values()
  if (!tokens) return undefined
  let isInTable = false
  let outletCount = 0
  /** The page's drawing of code or a formula. @param {string} code @param {string} language */
  const custom = (code, language, inline = false) =>
    context.outlets.draw(`${owner} ${outletCount++}`, context.host.extension('renderCode'), {
      code,
      language,
      inline,
    })
  /** Takes tokens up to the one that closes their parent. @param {boolean} isInLink @returns {Content[]} */
  const renderChildren = (isInLink) => {
    /** @type {Content[]} */
    const children = []
    for (let token = tokens.next().value; token && token.nesting >= 0; token = tokens.next().value) {
      const { type, tag, content, nesting } = token
      if (nesting) {
        isInTable ||= tag === 'table'
        children.push(container(context, token, renderChildren(isInLink || tag === 'a')))
        isInTable &&= tag !== 'table'
      } else if (type === 'code_inline') children.push(h('code', {}, content))
      else if (tag === 'code') children.push(codeBlock(context, token, custom))
      else if (type === 'math_inline')
        children.push(h('span', { class: 'formula' }, custom(content, 'math', true) ?? token.markup))
      else if (type === 'math_block')
        children.push(
          h('div', { class: 'table formulas', tabindex: 0 }, custom(content, 'math') ?? token.markup),
        )
      else if (token.info === 'task')
        children.push(checkbox(context, content), ...linkify(content.slice(2), mentions))
      else if (tag === 'br' || tag === 'hr') children.push(h(tag))
      else if (isInLink) children.push(content)
      else if (type === 'image') children.push(link(String(token.attrGet('src')), [content]))
      else children.push(...lines(content, isInTable, mentions))
    }
    return children
  }
  return renderChildren(false)
}

/** @param {Context} context @param {string} text begins with a box */
function checkbox({ say }, text) {
  const checked = text.startsWith(TICKED_BOX)
  return h(
    'span',
    { class: 'box-mark', role: 'img', 'aria-label': say(checked ? 'taskDone' : 'taskOpen') },
    checked && icon('check', 13),
  )
}

/** A table's cell has no other line break than `<br>`. @param {string} text @param {boolean} isInTable @param {Mention[]} mentions */
const lines = (text, isInTable, mentions) =>
  (isInTable ? text.split(/<br ?\/?>/i) : [text]).flatMap((line, index) => [
    ...(index ? [h('br')] : []),
    ...linkify(line, mentions),
  ])

/** @param {Context} context @param {Token} token @param {Content[]} children */
function container(context, token, children) {
  const { tag } = token
  if (tag === 'a') return link(String(token.attrGet('href')), children)
  if (token.info === 'task') return h(tag, { class: 'task' }, ...children)
  if (tag === 'ol') return h(tag, { start: token.attrGet('start') ?? undefined }, ...children)
  if (tag === 'table') return h('div', { class: 'table', tabindex: 0 }, h(tag, { part: tag }, ...children))
  if (tag === 'th' || tag === 'td')
    return h(
      children.length ? tag : 'td',
      { class: /left|center|right/.exec(String(token.attrGet('style')))?.[0] },
      ...children,
    )
  // Whatever its size, a heading is one level below the chat's title in the page's outline.
  if (token.type === 'heading_open' && children.length)
    return h(`h${Math.min(6, context.headingLevel + 1)}`, { class: `head ${tag}` }, ...children)
  return h(TAGS.has(tag) ? tag : 'span', {}, ...children)
}

/** @param {Context} context @param {Token} token @param {(code: string, language: string) => Content} custom */
function codeBlock({ say }, { content, info }, custom) {
  const [code, language] = [content.replace(/\n$/, ''), /^\S{0,20}/.exec(info.trim())?.[0] ?? '']
  const onCopy = async (/** @type {Event} */ { currentTarget }) => {
    const text = /** @type {Text} */ (/** @type {Element} */ (currentTarget).firstChild)
    text.data = await copy(code).then(
      () => say('copied'),
      () => say('notCopied'),
    )
    setTimeout(() => (text.data = say('copyCode')), COPIED_MS)
  }
  return h(
    'div',
    { class: 'code', part: 'code', dir: 'ltr' },
    h(
      'div',
      {},
      h('span', {}, language),
      button(say('copyCode'), onCopy, { class: 'text-button', part: 'copy-code' }),
    ),
    h('pre', { tabindex: 0 }, h('code', {}, custom(code, language) ?? code)),
  )
}
