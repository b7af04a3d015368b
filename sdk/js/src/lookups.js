// Fetches what the items of the user's queue do not carry: conversation summaries (rows), history pages,
// and which messages are still visible.
//
// Under `until_delivered` retention, the server deletes a message once all devices have acknowledged it.
// So up to `keptTo(row)` this device may have the only copy, which must survive every reload.

import { conversation, isSkipped, keptTo, takeOver, unknown } from './items.js'
import { matchesRetention, ranked, retentionDiffers, withRetention } from './review.js'
import { inBatches } from './watches.js'

/**
 * @typedef {import('./connection.js').Connection} Connection
 * @typedef {import('./errors.js').RoostError} RoostError
 * @typedef {import('./types.js').Changes} Changes
 * @typedef {import('./types.js').Conversation} Conversation
 * @typedef {import('./types.js').Item} Item
 * @typedef {import('./types.js').Message} Message
 * @typedef {import('./types.js').Store['page']} ReadStored
 * @typedef {{ messages: Message[], from: number }} Page when paging backwards, `from` is the first `seq`, or 0 if nothing is older
 * @typedef {{ conversations: object[], more: boolean, next?: string, mark?: string, applied?: number }} ListPage
 * @typedef {Conversation & { deleted_to: number }} Summary the server shows no message up to `deleted_to`
 */

export const CONCURRENCY = 32
/** How many of the newest stored messages are checked against a conversation's retention. */
const RETENTION_SAMPLE = 50

/**
 * A page of the conversation list, most recently active first. The first is about one screen.
 * @param {Connection} connection @param {string} [after] @returns {Promise<ListPage>}
 */
export const fetchListPage = (connection, after) =>
  connection.request('conversations', { order: 'activity', after, limit: after ? 200 : 50, times: true })

/** @param {Connection} connection @param {string} user @param {ListPage} [first] if it has been read */
async function* conversationPages(connection, user, first) {
  for (let after; ;) {
    /** @type {ListPage} */
    const page = (!after && first) || (await fetchListPage(connection, after))
    yield { rows: page.conversations.map((summary) => conversation(summary, user)), more: page.more }
    if (!page.more) return
    after = page.next
  }
}

/**
 * @param {Connection} connection @param {string} user @param {(rows: Conversation[], more: boolean) => Promise<void>} [onPage]
 * @param {ListPage} [first] the first page, if it has been read
 */
export async function fetchConversations(connection, user, onPage, first) {
  /** @type {Map<string, Conversation>} */
  const listed = new Map()
  let isPaged = false
  for await (const { rows, more } of conversationPages(connection, user, first)) {
    for (const row of rows) listed.set(row.id, row)
    isPaged ||= more
    await onPage?.(rows, more)
  }
  // A conversation that moved to the front between two page requests is on neither page, so read the front again.
  const front = []
  for await (const { rows } of isPaged ? conversationPages(connection, user) : []) {
    const isUnmoved = rows.slice(-1).every(({ id, tail }) => listed.get(id)?.tail === tail)
    for (const { id } of rows) listed.delete(id)
    front.push(...rows)
    if (isUnmoved) break
  }
  return [...front, ...listed.values()]
}

/**
 * Best effort: the list can be shown without them. A user who has none gets an empty one.
 * @param {Connection} connection @param {string[]} wanted
 */
export async function fetchProfiles(connection, wanted) {
  /** @type {[string, import('./types.js').Profile][]} */
  const found = []
  const fetchBatch = async (/** @type {string[]} */ users) => {
    const profiles = new Map(Object.entries(await connection.request('profiles', { users })))
    for (const user of users) found.push([user, profiles.get(user) ?? {}])
  }
  await inBatches(wanted, fetchBatch).catch(() => {})
  return found
}

/**
 * Fetches the conversations that queue items refer to and the device lacks (`found`). Also returns the top of the
 * server's list (`listed`), down to the first known conversation below all of those and all newly joined ones.
 * @param {Connection} connection @param {Item[]} items @param {import('./state.js').State} state
 * @param {Set<string>} absent conversations that the user was found to have left; kept up to date
 */
export async function fetchMissing(connection, items, state, absent) {
  const { conversations } = state
  const joined = items.filter(({ user, change }) => user === state.user && change === 'joined')
  const remaining = new Set(joined.map((item) => item.conversation ?? ''))
  for (const id of remaining) absent.delete(id)
  const missing = unknown(state, items)
  for (const id of absent) missing.delete(id)
  for (const { conversation: id } of items.filter(isSkipped)) if (id) missing.add(id)
  for (const id of missing) remaining.add(id)
  const [found, listed] = /** @type {Conversation[][]} */ ([[], []])
  if (remaining.size) {
    search: for await (const { rows } of conversationPages(connection, state.user))
      for (const row of rows) {
        listed.push(row)
        if (missing.delete(row.id)) found.push(row)
        if (!remaining.delete(row.id) && !remaining.size && conversations.has(row.id)) break search
      }
  }
  for (const id of missing) absent.add(id)
  return { found, listed }
}

/** The `seq` of the queue's newest item. @param {Connection} connection @param {boolean} [linearizable] @returns {Promise<number>} */
export const queueTail = async (connection, linearizable) =>
  (await connection.request('pull', { after: 2 ** 52, limit: 1, linearizable })).tail

/**
 * The user may have left, or the node may be too old for the request.
 * @param {RoostError} error
 */
function ignorePermanentError(error) {
  if (error.retry) throw error
}

/**
 * Returns `undefined` if the server refuses.
 * @param {Connection} connection @param {string} id @param {string} user
 */
export async function fetchConversation(connection, id, user) {
  const response = await connection
    .request('conversation', { conversation: id, times: true })
    .catch(ignorePermanentError)
  return response ? conversation(response.conversation, user) : undefined
}

/** @param {string} id @param {{ messages: object[], more?: boolean }} response @returns {Page} */
export function toPage(id, response) {
  const messages = response.messages.map(
    (message) => /** @type {Message} */ ({ ...message, conversation: id }),
  )
  return { messages, from: response.more && messages.length ? messages[0].seq : 0 }
}

/** @param {Connection} connection @param {string} id @param {{ before?: number, after?: number }} range */
export async function fetchPage(connection, id, range) {
  const request = connection.request('history', { conversation: id, ...range, limit: 500 })
  return toPage(id, (await request.catch(ignorePermanentError)) ?? { messages: [] })
}

/**
 * The `seq` just below the oldest message that the server still shows.
 * @param {Connection} connection @param {Conversation} summary
 */
export async function fetchDeletedTo(connection, { id, tail }) {
  const oldest = await connection
    .request('history', { conversation: id, after: 0, limit: 1 })
    .catch(ignorePermanentError)
  return oldest ? (oldest.messages[0]?.seq ?? tail + 1) - 1 : 0
}

/** The newest stored message that an earlier `until_delivered` retention deleted on the server, or 0. @param {Conversation} row @param {ReadStored} readStored */
async function newestDelivered({ id, delivered_to }, readStored) {
  return (delivered_to && (await readStored(id, delivered_to + 1, 1))[0]?.seq) || 0
}

/**
 * The messages to store for a conversation in a full resync: the newest one, those that the server would delete after
 * this device's first acknowledgement, and the stored ones that the server has already deleted on delivery.
 * @param {Connection} connection
 * @param {Conversation} row the server's summary; its `from`, `kept_to` and `review` (a refetch is due) are updated in place
 * @param {Conversation | undefined} local the previously stored row
 * @param {ReadStored} readStored
 * @param {number} now
 */
export async function initialMessages(connection, row, local, readStored, now) {
  let messages = row.last ? [row.last] : []
  if (keptTo(row)) {
    for (row.from = row.last?.seq ?? 0; row.from > 1;) {
      const older = await fetchPage(connection, row.id, { before: row.from })
      messages = older.messages.concat(messages)
      row.from = older.from
    }
    row.review = undefined
  }
  // The retention may have changed to `until_delivered` while the device was away.
  const maxKeptTo = local && Math.max(keptTo(local), keptTo(row), await newestDelivered(row, readStored))
  if (!maxKeptTo) return messages
  row.kept_to = Math.min(maxKeptTo, await fetchDeletedTo(connection, row))
  row.review = true
  const kept = row.kept_to ? await readStored(row.id, row.kept_to + 1, row.kept_to) : []
  const visible = kept.filter(({ seq }) => seq > (row.cleared_to ?? 0))
  return visible
    .map((message) => withRetention(message, local.retention, row.retention, now))
    .concat(messages)
}

/**
 * Fetches the current state of the conversations that these queue items report as changed.
 * @param {Connection} connection @param {Item[]} items @param {string} user
 */
export async function fetchChanged(connection, items, user) {
  /** @type {Map<string, Summary>} */
  const found = new Map()
  const fetchSummary = async (/** @type {string} */ id) => {
    const summary = await fetchConversation(connection, id, user)
    if (summary) found.set(id, { ...summary, deleted_to: await fetchDeletedTo(connection, summary) })
  }
  const changed = items.filter(({ kind }) => kind === 'conversation')
  await Promise.all([...new Set(changed.map((item) => item.conversation ?? ''))].map(fetchSummary))
  return found
}

/**
 * Extends a transaction to delete the stored messages that are no longer visible. If a conversation's retention or
 * history access changed, all its messages are deleted and reloaded, except those that may exist only on this device.
 * @param {Changes} changes
 * @param {Map<string, Summary>} summaries
 * @param {Map<string, Conversation>} before the conversations before these changes
 * @param {ReadStored} readStored
 * @param {number} now
 * @returns {Promise<Changes>}
 */
export async function withDeletions(changes, summaries, before, readStored, now) {
  const { conversations = [], recalled = [] } = changes
  let { messages = [] } = changes
  /** @type {string[]} */
  const reloaded = []
  for (const row of conversations) {
    const { id, cleared_to = 0, retention, terms, version = 0 } = row
    const [old = row, summary] = [before.get(id), summaries.get(id)]
    if (!summary) continue
    const delivered = await newestDelivered(row, readStored)
    if (delivered > keptTo(row)) row.kept_to = delivered
    const added = messages.filter((message) => message.conversation === id)
    const retentionChanged = retentionDiffers(old.retention, retention)
    // A setting that was changed and reverted before this lookup still affects the messages sent in between.
    const mustReload =
      retentionChanged ||
      old.terms?.history !== terms?.history ||
      version > (old.version ?? 0) + 1 ||
      [...(await readStored(id, Infinity, RETENTION_SAMPLE)), ...added].some(
        (message) => !matchesRetention(message, retention),
      )
    const deleteTo = mustReload ? Infinity : Math.max(cleared_to, summary.deleted_to)
    const older = deleteTo ? await readStored(id, deleteTo + 1, deleteTo) : []
    const isDeleted = (/** @type {Message} */ { seq }) =>
      seq <= cleared_to || (seq > keptTo(row) && seq <= deleteTo)
    for (const { seq } of [...older, ...added].filter(isDeleted)) recalled.push({ conversation: id, seq })
    if (!mustReload) continue
    row.from = row.tail + 1
    // Reload the expiry times of the unread messages too.
    row.ends_known = false
    reloaded.push(id)
    const kept = retentionChanged ? older.filter((message) => !isDeleted(message)) : []
    messages = kept.map((message) => withRetention(message, old.retention, retention, now)).concat(messages)
  }
  return { ...changes, messages, recalled, reloaded }
}

/**
 * Turns a run of the queue's items into one transaction. Asks the node, and resolves with the function that works out
 * the changes when their turn has come.
 * @param {{ state: import('./state.js').State, page: ReadStored, now: () => number }} parts
 * @param {Connection} connection @param {Item[]} items
 * @param {{ found: Conversation[], listed: Conversation[] }} missing see `fetchMissing`
 * @param {{ mark?: string, applied?: number }} source the push or page that had the items
 */
export async function transactionFor({ state, page, now }, connection, items, { found, listed }, source) {
  const shown = await fetchChanged(connection, items, state.user)
  return async () => {
    const taken = takeOver(state, items, found, await reacted(items, page), shown)
    const changes = await withDeletions(taken, shown, state.conversations, page, now())
    const review =
      items.some(({ kind }) => kind === 'expired') || state.position?.review || state.isRankedBy(items)
    const { mark, applied = state.position?.applied } = source
    return {
      ...changes,
      conversations: ranked(listed, changes.conversations ?? [], state.conversations),
      position: { ...state.position, after: items[items.length - 1].seq, mark, applied, review },
    }
  }
}

/** What is stored of the messages that items tell reactions to. @param {Item[]} items @param {ReadStored} page */
async function reacted(items, page) {
  const found = []
  for (const { conversation = '', reaction } of items) {
    if (!reaction) continue
    const [message] = await page(conversation, reaction.seq + 1, 1)
    if (message?.seq === reaction.seq) found.push(message)
  }
  return found
}
