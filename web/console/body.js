// Renders a message in the console, as one line or in full. User content is only ever inserted as text.

import { isolate } from '/sdk/elements/direction.js'
import { size, visibleName } from '/sdk/elements/file.js'
import { el } from '../shared/dom.js'
import { definitionList } from './parts.js'
import { count, say, time } from './words.js'

/**
 * @typedef {{ id: string, name: string, content_type: string, size: number }} Attachment
 * @typedef {{
 *   seq: number, sender: string, at_ms: number, body?: string, body_base64?: string, content_type?: string,
 *   client_id?: string, expires_at_ms?: number, files?: Attachment[],
 * }} Message
 */

/** A one-line preview. @param {Message} message */
export function messagePreview(message) {
  if (!message.files?.length) return bodyLine(message)
  const names = say('files_named') + message.files.map(nameOf).map(isolate).join(', ')
  return el('span', { class: 'text' }, el('span', { class: 'hint' }, names), ' ', bodyLine(message))
}

/** @param {Attachment} file */
const nameOf = (file) => visibleName(file) || say('unnamed_file')

/** @param {Attachment} file */
const entry = (file) =>
  el(
    'li',
    {},
    el('span', { dir: 'auto' }, nameOf(file)),
    ' ',
    el('span', { class: 'hint' }, `${size(file.size)}, ${isolate(file.content_type)}`),
    el('div', { class: 'code' }, file.id),
  )

/** @param {Message} message */
function bodyLine({ body, body_base64: bytes }) {
  if (body !== undefined) return el('span', { class: 'text', dir: 'auto' }, body.slice(0, 300))
  if (bytes === undefined) return el('span', { class: 'hint' }, say('taken_back'))
  const length = Math.floor((bytes.length * 3) / 4) - (/=*$/.exec(bytes)?.[0].length ?? 0)
  return el('span', { class: 'hint' }, say('bytes', { n: count(length) }))
}

/** The full message with its metadata. @param {Message} message */
export function messageDetails(message) {
  /** @type {[string, import('../shared/dom.js').Child][]} */
  const properties = [
    [say('sender'), el('a', { href: `#/users/${encodeURIComponent(message.sender)}` }, message.sender)],
    [say('sent'), time(message.at_ms)],
  ]
  if (message.expires_at_ms) properties.push([say('expires'), time(message.expires_at_ms)])
  if (message.content_type) properties.push([say('type'), message.content_type])
  if (message.client_id) properties.push([say('client_id'), el('span', { class: 'code' }, message.client_id)])
  if (message.files?.length) properties.push([say('files'), el('ul', {}, ...message.files.map(entry))])
  const text = message.body === undefined ? bodyLine(message) : message.body
  return el(
    'div',
    { class: 'stack' },
    text !== '' && el('div', { class: 'letter', dir: 'auto', tabIndex: 0 }, text),
    definitionList(properties),
  )
}
