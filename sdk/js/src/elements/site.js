// What a message shows in a cluster with sites: that it has not left the site, when it was written, and which of its
// files stayed at the hub.

import { isUnrelayed, SITE_POLL_MS } from '../site.js'
import { visibleName } from './file.js'
import { sameDay, timeOf, whenOf } from './time.js'

/**
 * @typedef {import('../types.js').Message} Message
 * @typedef {import('./context.js').Context} Context
 */

/** The key of a copy's `data` that has the names of its files, one on each line. */
const HUB_FILES = 'roost:files'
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

/** A line of text for each file that stayed at the hub. @param {import('./words.js').Say} say @param {Message} message */
export const hubFilesOf = (say, { origin, data }) =>
  (origin ? (data?.[HUB_FILES]?.split('\n') ?? []) : []).map((name) =>
    say('fileAtHub', { name: visibleName({ name }) || say('unnamed') }),
  )
