// Server queries for the sync loop. They fetch what the items of the user's delivery queue do not carry: conversation
// summaries (rows), history pages, and which messages are still visible.
//
// Under `until_delivered` retention, the server deletes ("releases") a message once all devices have acknowledged it.
// So up to `keptTo(row)` this device may have the only copy, which must survive every reload.

import { conversation, isSkipped, keptTo, unknown } from './items.js'
import { differ, follows, retained } from './review.js'
import { inBatches } from './watches.js'

/**
 * @typedef {import('./connection.js').Connection} Connection
 * @typedef {import('./errors.js').RoostError} RoostError
 * @typedef {import('./types.js').Changes} Changes
 * @typedef {import('./types.js').Conversation} Conversation
 * @typedef {import('./types.js').Item} Item
 * @typedef {import('./types.js').Message} Message
 * @typedef {import('./types.js').Store['page']} Stored
 * @typedef {{ messages: Message[], from: number }} Page when paging backwards, `from` is the first `seq`, or 0 if nothing is older
 * @typedef {Conversation & { gone_to: number }} Shown a summary; the server shows no message up to `gone_to`
 */

/** How many conversations are queried concurrently. */
export const AT_A_TIME = 32
/** How many of the newest stored messages are checked against a conversation's retention. */
const CHECKED = 50

/**
 * Pages through the conversation list, most recently active first. The first page is about one screen.
 * @param {Connection} connection @param {string} user
 */
async function* pages(connection, user) {
  for (let after; ; ) {
    /** @type {{ conversations: object[], more: boolean, next?: string }} */
    const page = await connection.request('conversations', {
      order: 'activity',
      after,
      limit: after ? 200 : 50,
      times: true,
    })
    yield { rows: page.conversations.map((summary) => conversation(summary, user)), more: page.more }
    if (!page.more) return
    after = page.next
  }
}

/**
 * Fetches the whole conversation list.
 * @param {Connection} connection @param {string} user @param {(rows: Conversation[], more: boolean) => Promise<void>} [onPage] gets each page
 */
export async function all(connection, user, onPage) {
  /** @type {Map<string, Conversation>} */
  const listed = new Map()
  let isPaged = false
  for await (const { rows, more } of pages(connection, user)) {
    for (const row of rows) listed.set(row.id, row)
    isPaged ||= more
    await onPage?.(rows, more)
  }
  // A conversation that moved to the front between two page requests is on neither page, so read the front again.
  const front = []
  for await (const { rows } of isPaged ? pages(connection, user) : []) {
    const isUnmoved = rows.slice(-1).every(({ id, tail }) => listed.get(id)?.tail === tail)
    for (const { id } of rows) listed.delete(id)
    front.push(...rows)
    if (isUnmoved) break
  }
  return [...front, ...listed.values()]
}

/**
 * Fetches profiles, best effort: the list can be shown without them.
 * @param {Connection} connection @param {string[]} wanted
 */
export async function profiles(connection, wanted) {
  /** @type {[string, import('./types.js').Profile][]} */
  const found = []
  const fetchBatch = async (/** @type {string[]} */ users) =>
    found.push(...Object.entries(await connection.request('profiles', { users })))
  await inBatches(wanted, fetchBatch).catch(() => {})
  return found
}

/**
 * Fetches the conversations that queue items refer to and the device lacks (`found`). Also returns the top of the
 * server's list (`listed`), down to the first known conversation below all of those and all newly joined ones.
 * @param {Connection} connection @param {Item[]} items @param {import('./state.js').State} state
 * @param {Set<string>} absent conversations that the user was found to have left; kept up to date
 */
export async function find(connection, items, state, absent) {
  const { conversations, user: own } = state
  const joined = items.filter(({ user, change }) => user === own && change === 'joined')
  const sought = new Set(joined.map((item) => item.conversation ?? ''))
  for (const id of sought) absent.delete(id)
  const wanted = unknown(state, items)
  for (const id of absent) wanted.delete(id)
  for (const { conversation: id } of items.filter(isSkipped)) if (id) wanted.add(id)
  for (const id of wanted) sought.add(id)
  const [found, listed] = /** @type {Conversation[][]} */ ([[], []])
  if (sought.size) {
    search: for await (const { rows } of pages(connection, own))
      for (const row of rows) {
        listed.push(row)
        if (wanted.delete(row.id)) found.push(row)
        if (!sought.delete(row.id) && !sought.size && conversations.has(row.id)) break search
      }
  }
  for (const id of wanted) absent.add(id)
  return { found, listed }
}

/** The `seq` of the queue's newest item. @param {Connection} connection @param {boolean} [linearizable] @returns {Promise<number>} */
export const queueTail = async (connection, linearizable) =>
  (await connection.request('pull', { after: 2 ** 52, limit: 1, linearizable })).tail

/**
 * Swallows a permanent error: the user may have left, or the node may be too old for the request.
 * @param {RoostError} error
 */
function unlessRefused(error) {
  if (error.retry) throw error
}

/**
 * Fetches one conversation's summary, or `undefined` if the server refuses.
 * @param {Connection} connection @param {string} id @param {string} user
 */
export async function one(connection, id, user) {
  const answer = await connection
    .request('conversation', { conversation: id, times: true })
    .catch(unlessRefused)
  return answer ? conversation(answer.conversation, user) : undefined
}

/**
 * Converts a `history` response to the store's format.
 * @param {string} id @param {{ messages: object[], more?: boolean }} answer @returns {Page}
 */
export function paged(id, answer) {
  const messages = answer.messages.map((message) => /** @type {Message} */ ({ ...message, conversation: id }))
  return { messages, from: answer.more && messages.length ? messages[0].seq : 0 }
}

/** @param {Connection} connection @param {string} id @param {{ before?: number, after?: number }} range */
export async function page(connection, id, range) {
  const asked = connection.request('history', { conversation: id, ...range, limit: 500 })
  return paged(id, (await asked.catch(unlessRefused)) ?? { messages: [] })
}

/**
 * The `seq` just below the oldest message that the server still shows.
 * @param {Connection} connection @param {Conversation} told
 */
async function goneTo(connection, { id, tail }) {
  const oldest = await connection
    .request('history', { conversation: id, after: 0, limit: 1 })
    .catch(unlessRefused)
  return oldest ? (oldest.messages[0]?.seq ?? tail + 1) - 1 : 0
}

/** The newest stored message that an earlier `until_delivered` retention released, or 0. @param {Conversation} row @param {Stored} stored */
async function newestReleased({ id, delivered_to }, stored) {
  return (delivered_to && (await stored(id, delivered_to + 1, 1))[0]?.seq) || 0
}

/**
 * The messages to store for a conversation in a full resync: the newest one, those that the server would delete after
 * this device's first acknowledgement, and the stored ones that the server has already deleted on delivery.
 * @param {Connection} connection
 * @param {Conversation} row the server's summary; its `from`, `kept_to` and `review` are updated in place
 * @param {Conversation | undefined} known the previously stored row
 * @param {Stored} stored
 * @param {number} now
 */
export async function beginning(connection, row, known, stored, now) {
  let messages = row.last ? [row.last] : []
  if (keptTo(row)) {
    for (row.from = row.last?.seq ?? 0; row.from > 1; ) {
      const older = await page(connection, row.id, { before: row.from })
      messages = older.messages.concat(messages)
      row.from = older.from
    }
    row.review = undefined
  }
  // The retention may have changed to `until_delivered` while the device was away.
  const mayKeepTo = known && Math.max(keptTo(known), keptTo(row), await newestReleased(row, stored))
  if (!mayKeepTo) return messages
  row.kept_to = Math.min(mayKeepTo, await goneTo(connection, row))
  row.review = true
  const kept = row.kept_to ? await stored(row.id, row.kept_to + 1, row.kept_to) : []
  const shown = kept.filter(({ seq }) => seq > (row.cleared_to ?? 0))
  return shown.map((message) => retained(message, known.retention, row.retention, now)).concat(messages)
}

/**
 * Fetches the current state of the conversations that these queue items report as changed.
 * @param {Connection} connection @param {Item[]} items @param {string} user
 */
export async function shown(connection, items, user) {
  /** @type {Map<string, Shown>} */
  const found = new Map()
  const look = async (/** @type {string} */ id) => {
    const summary = await one(connection, id, user)
    if (summary) found.set(id, { ...summary, gone_to: await goneTo(connection, summary) })
  }
  const changed = items.filter(({ kind }) => kind === 'conversation')
  await Promise.all([...new Set(changed.map((item) => item.conversation ?? ''))].map(look))
  return found
}

/**
 * Extends a transaction to delete the stored messages that are no longer visible. If a conversation's retention or
 * history access changed, all its messages are deleted and reloaded, except those that may exist only on this device.
 * @param {Changes} changes
 * @param {Map<string, Shown>} summaries
 * @param {Map<string, Conversation>} before the conversations before these changes
 * @param {Stored} stored
 * @param {number} now
 * @returns {Promise<Changes>}
 */
export async function withStored(changes, summaries, before, stored, now) {
  const { conversations = [], recalled = [] } = changes
  let { messages = [] } = changes
  /** @type {string[]} */
  const reloaded = []
  for (const row of conversations) {
    const { id, cleared_to = 0, retention, terms, version = 0 } = row
    const [old = row, shown] = [before.get(id), summaries.get(id)]
    if (!shown) continue
    const released = await newestReleased(row, stored)
    if (released > keptTo(row)) row.kept_to = released
    const fresh = messages.filter((message) => message.conversation === id)
    const retains = differ(old.retention, retention)
    // A setting that was changed and reverted before this lookup still affects the messages sent in between.
    const reloads =
      retains ||
      old.terms?.history !== terms?.history ||
      version > (old.version ?? 0) + 1 ||
      [...(await stored(id, Infinity, CHECKED)), ...fresh].some((message) => !follows(message, retention))
    const goneTo = reloads ? Infinity : Math.max(cleared_to, shown.gone_to)
    const older = goneTo ? await stored(id, goneTo + 1, goneTo) : []
    const isGone = (/** @type {Message} */ { seq }) =>
      seq <= cleared_to || (seq > keptTo(row) && seq <= goneTo)
    for (const { seq } of [...older, ...fresh].filter(isGone)) recalled.push({ conversation: id, seq })
    if (!reloads) continue
    row.from = row.tail + 1
    row.ends_known = false
    reloaded.push(id)
    const kept = retains ? older.filter((message) => !isGone(message)) : []
    messages = kept.map((message) => retained(message, old.retention, retention, now)).concat(messages)
  }
  return { ...changes, messages, recalled, reloaded }
}
