// What the page shows in a cluster with sites: that a message has not left the site, when it was written, which webhook
// has posted it, and that a joined conversation is on its way.

import { isUnrelayed, SITE_POLL_MS } from '../site.js'
import { sameDay, timeOf, whenOf } from './time.js'

/**
 * @typedef {import('../types.js').Message} Message
 * @typedef {import('./context.js').Context} Context
 */

/** A message that took this long to arrive shows when it was written. */
const LATE_MS = 60_000

/**
 * The site's name, if a node has said that a message was still there a while after it was sent. With the link up, every
 * message is unrelayed for a moment, and a notice would only flicker.
 * @param {Context} context @param {Message} message
 */
export function waitsAt({ site }, message) {
  const isOverdue = site && site.checked_at_ms - message.at_ms >= SITE_POLL_MS
  return isOverdue && !message.system && isUnrelayed(site, message) ? site.name : ''
}

/** When a late message was written; empty for others. @param {Context} context @param {Message} message */
export function writtenText(context, message) {
  const written = { at_ms: message.origin?.written_at_ms ?? message.at_ms }
  if (message.at_ms - written.at_ms < LATE_MS) return ''
  const time = timeOf(context, written)
  return sameDay(written, message)
    ? context.say('writtenAt', { time })
    : context.say('writtenOn', { date: whenOf(context, written), time })
}

/** The name of the site's webhook that has posted a message in its sender's name. @param {Message} message */
export const hookOf = ({ data }) => data?.['roost.bot'] ?? ''

/** The open conversations that a client has joined at a site, and that may not have arrived. @type {WeakMap<object, Set<string>>} */
const joins = new WeakMap()

/** @param {Context} context @param {string} id */
export async function join(context, id) {
  const { client, site } = context
  await client.join(id)
  if (site) joins.set(client, new Set(joins.get(client)).add(id))
  context.changed()
}

/** @param {Context} context @param {string} id */
export const isArriving = ({ client }, id) => joins.get(client)?.has(id)
