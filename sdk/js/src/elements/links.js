// Turns URLs and mentions in a text into elements. A link always shows its real destination, against spoofing.

import { h } from './render.js'
import { lookbehind } from './support.js'

/**
 * @typedef {import('./render.js').Content} Content
 * @typedef {{ name: string, isMe?: boolean }} Mention
 */

const START = String.raw`(?<![\w@/])https?://|(?<![\w@./-])www\.`
/** A host in ASCII ends before another script or an emoji. Together they would be another domain. */
const BARE_HOST = /(?:[\w-]+\.)+[a-z\d]+(?::\d+)?(?![\p{ASCII}\p{sc=Latin}\p{M}])/u
/** Any other address ends at a space, an invisible character, or the punctuation of a script that has no spaces. */
const REST = /[^\s\p{C}<>"`“”‘’«»…—،؛؟\u3000-\u303f\uff00-\uff65]+/u
const ADDRESS = lookbehind(`(?:${START})(?:${BARE_HOST.source}|${REST.source})`, 'giu')
/** Chinese right after an ASCII letter or digit continues the sentence. */
const SENTENCE = /([a-z\d])\p{sc=Han}.*/iu
/** A name must not end inside a word of a script that has spaces. */
const WORD_GOES_ON = String.raw`[\w\p{sc=Latin}\p{sc=Cyrillic}\p{sc=Greek}]`
const OPENING = new Map([
  [')', '('],
  [']', '['],
  ['}', '{'],
])

/** An address without the sentence's punctuation after it. @param {string} text */
function trimPunctuation(text) {
  const count = (/** @type {string} */ mark) => text.split(mark).length
  const unmatched = new Map([...OPENING].map(([close, open]) => [close, count(close) - count(open)]))
  for (let end = text.length; ; end--) {
    const last = text[end - 1]
    const surplus = unmatched.get(last) ?? 0
    if (surplus > 0) unmatched.set(last, surplus - 1)
    else if (!".,:;!?'*".includes(last)) return text.slice(0, end)
  }
}

/**
 * Accepts only absolute HTTP(S) and mailto URLs without credentials, which could be mistaken for a host.
 * @param {string} address
 */
function safeUrl(address) {
  try {
    const url = new URL(address)
    return /^(https?|mailto):$/.test(url.protocol) && !url.username && !url.password ? url : undefined
  } catch {
    return undefined
  }
}

/**
 * Renders a link, followed by its host unless the text already shows the real address. An unsafe link becomes plain
 * text.
 * @param {string} address @param {Content[]} children
 */
export function link(address, children) {
  const url = safeUrl(address)
  const [text] = children
  if (!url) {
    const isShown = !address || (typeof text === 'string' && [text, `https://${text}`].includes(address))
    return h(
      'span',
      {},
      ...children,
      !isShown && h('span', { class: 'destination', dir: 'ltr' }, ` (${address})`),
    )
  }
  // The query of a mail address can name more recipients.
  if (url.protocol === 'mailto:') url.search = ''
  const destination = url.host || url.pathname
  const showsDestination =
    children.length === 1 &&
    typeof text === 'string' &&
    address.endsWith(text) &&
    text
      .replace(/^https?:\/\//i, '')
      .split(/[/?#]/)[0]
      .toLowerCase() === destination
  const rel = 'noopener noreferrer nofollow'
  return h(
    'a',
    {
      class: 'link',
      part: 'link',
      href: url.href,
      title: url.href,
      target: '_blank',
      rel,
      dir: showsDestination && 'ltr',
    },
    h('span', {}, ...children),
    !showsDestination && ' ',
    !showsDestination && h('span', { class: 'destination', dir: 'ltr' }, `(${destination})`),
  )
}

/** Splits a text so that every odd piece is one of these names after an `@`, in any case. @param {string} text @param {string[]} names */
export function splitMentions(text, names) {
  if (!names.length) return [text]
  const patterns = [...names]
    .sort((a, b) => b.length - a.length)
    .map((name) => name.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&'))
  return text.split(new RegExp(`(?<!\\w)[@＠](${patterns.join('|')})(?!${WORD_GOES_ON})`, 'iu'))
}

/** @param {string} text @param {Mention[]} mentions @returns {Content[]} */
const withMentions = (text, mentions) =>
  splitMentions(
    text,
    mentions.map(({ name }) => name),
  ).map((piece, index) => {
    if (index % 2 === 0) return piece
    const isMe = mentions.some(({ name, isMe }) => isMe && name.toLowerCase() === piece.toLowerCase())
    const names = isMe ? 'mention me' : 'mention'
    return h('span', { class: names, part: names, dir: 'auto' }, `@${piece}`)
  })

/** @param {string} text @param {Mention[]} mentions @returns {Content[]} */
export function linkify(text, mentions) {
  /** @type {Content[]} */
  const parts = []
  let offset = 0
  const addresses = new RegExp(ADDRESS)
  for (let match = addresses.exec(text); match; match = addresses.exec(text)) {
    const address = trimPunctuation(match[0].replace(SENTENCE, '$1'))
    parts.push(...withMentions(text.slice(offset, match.index), mentions))
    parts.push(link(address.replace(/^(?=www\.)/i, 'https://'), [address]))
    offset = addresses.lastIndex = match.index + address.length
  }
  return [...parts, ...withMentions(text.slice(offset), mentions)]
}
