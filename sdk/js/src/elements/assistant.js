// What an assistant's reply says in its `data`: a status, sources, and whether it can be regenerated. Any member can
// set these, so they are shown only as text and as links to the web.

import { REGENERATE } from '../reply.js'
import { link } from './links.js'
import { h } from './render.js'

/**
 * @typedef {import('../types.js').Message} Message
 * @typedef {import('./words.js').Say} Say
 */

const MAX_SOURCES = 50

/** What a streaming reply is doing; empty once its text says enough. @param {Say} say @param {Message} message */
export const statusOf = (say, { streaming, body, data }) =>
  streaming ? data?.['roost.status'] || (body?.trim() ? '' : say('thinking')) : ''

/** @param {Message} message */
export const isRegenerable = ({ data }) => data?.['roost.regenerate'] === '1'

/** A message's reactions, without the one that asks to regenerate it. @param {Message} message */
export const reactionsOf = (message) =>
  (message.reactions ?? []).filter(({ text }) => text !== REGENERATE || !isRegenerable(message))

/** @param {Message} message @returns {unknown[]} */
function sourcesOf({ data }) {
  const json = data?.['roost.sources']
  try {
    const sources = json && JSON.parse(json)
    return Array.isArray(sources) ? sources.slice(0, MAX_SOURCES) : []
  } catch {
    return []
  }
}

/** A numbered list. A source keeps its number if an earlier one is malformed, since the text may cite it. @param {Say} say @param {Message} message */
export function drawSources(say, message) {
  const textIn = (/** @type {unknown} */ value) => (typeof value === 'string' ? value.trim() : '')
  const items = sourcesOf(message).flatMap((source, at) => {
    const [title, address, excerpt] = ['title', 'url', 'text'].map((name) => textIn(Object(source)[name]))
    const url = /^https?:\/\//i.test(address) ? address : ''
    if (!title && !url) return []
    return h(
      'li',
      { value: at + 1, dir: 'auto' },
      url ? link(url, [title || url]) : title,
      excerpt && h('p', { title: excerpt }, excerpt),
    )
  })
  return (
    items.length > 0 &&
    h('div', { class: 'sources', part: 'sources' }, h('b', {}, say('sources')), h('ol', {}, ...items))
  )
}
