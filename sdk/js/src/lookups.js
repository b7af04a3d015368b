// What the queue's items do not say, and the server is asked: conversations, and what they still show.

import { conversation } from './items.js'
import { differ, keptTo, retained } from './review.js'

/**
 * @typedef {import('./connection.js').Connection} Connection
 * @typedef {import('./errors.js').RoostError} RoostError
 * @typedef {import('./types.js').Changes} Changes
 * @typedef {import('./types.js').Conversation} Conversation
 * @typedef {import('./types.js').Item} Item
 * @typedef {Conversation & { gone_to: number }} Shown a conversation, with the newest message before those that it shows
 */

/** Newest first. @param {Connection} connection @param {string} user */
export async function* list(connection, user) {
  for (let after; ; ) {
    const page = await connection.request('conversations', { order: 'activity', after, limit: 200 })
    for (const told of page.conversations) yield conversation(told, user)
    if (!page.more) return
    after = page.next
  }
}

/** The user may have left, or the node is too old. @param {RoostError} error */
function unlessRefused(error) {
  if (error.retry) throw error
}

/** @param {Connection} connection @param {string} id @param {string} user */
export async function one(connection, id, user) {
  const answer = await connection.request('conversation', { conversation: id }).catch(unlessRefused)
  return answer ? conversation(answer.conversation, user) : undefined
}

/**
 * Conversations as they are now, of which items say that they changed.
 * @param {Connection} connection @param {Item[]} items @param {string} user
 */
export async function shown(connection, items, user) {
  /** @type {Map<string, Shown>} */
  const found = new Map()
  const look = async (/** @type {string} */ id) => {
    const told = await one(connection, id, user)
    if (!told) return
    const oldest = await connection
      .request('history', { conversation: id, after: 0, limit: 1 })
      .catch(unlessRefused)
    found.set(id, { ...told, gone_to: oldest ? (oldest.messages[0]?.seq ?? told.tail + 1) - 1 : 0 })
  }
  const changed = items.filter(({ kind }) => kind === 'conversation')
  await Promise.all([...new Set(changed.map((item) => item.conversation ?? ''))].map(look))
  return found
}

/**
 * Drops the stored messages that conversations no longer show; all, where retention or access changed.
 * @param {Changes} changes
 * @param {Map<string, Shown>} told
 * @param {Map<string, Conversation>} before the conversations before these changes
 * @param {import('./types.js').Store['page']} page
 * @returns {Promise<Changes>}
 */
export async function withStored(changes, told, before, page) {
  const { conversations = [], messages = [], recalled = [] } = changes
  /** @type {string[]} */
  const reloaded = []
  for (const row of conversations) {
    const { id, cleared_to = 0, retention, terms } = row
    const [old, now] = [before.get(id), told.get(id)]
    if (!now) continue
    const retains = old && differ(old.retention, retention)
    const keeps = keptTo(row) > 0
    const reloads = old && !keeps && (retains || old.terms?.history !== terms?.history)
    const goneTo = reloads ? Infinity : Math.max(cleared_to, keeps ? 0 : now.gone_to)
    const to = retains ? Infinity : goneTo
    const stored = to ? await page(id, to + 1, to) : []
    for (const { seq } of [...stored, ...messages.filter((message) => message.conversation === id)])
      if (seq <= goneTo) recalled.push({ conversation: id, seq })
    if (reloads) {
      row.from = row.tail + 1
      reloaded.push(id)
    } else if (retains) {
      messages.unshift(...stored.map((message) => retained(message, old.retention, retention)))
      row.last &&= retained(row.last, old.retention, retention)
    }
  }
  return { ...changes, messages, recalled, reloaded }
}
