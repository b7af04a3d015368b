// Pulls the items that a device skipped: for the application's listeners, and for messages that only the device has.

import { keptTo, react } from './items.js'

/**
 * Replays one page, or ends a replay that nothing needs. No item may be applied meanwhile.
 * @param {Pick<import('./sync.js').Sync['parts'], 'state' | 'page' | 'commit'>} parts
 * @param {import('./connection.js').Connection} connection @param {boolean} hasListeners
 */
export async function replayPage({ state, page, commit }, connection, hasListeners) {
  const { after = 0, replay } = state.position ?? {}
  const isNeeded = hasListeners || [...state.conversations.values()].some(({ kept_to }) => kept_to)
  /** @type {import('./types.js').Item[]} */
  const items = isNeeded ? (await connection.request('pull', { after: replay, limit: 200 })).items : []
  const replayed = items.filter(({ seq }) => seq <= after)
  const reached = items[items.length - 1]?.seq ?? after
  await commit(async () => {
    const [rows, messages, recalled] = [
      new Map(),
      new Map(),
      /** @type {import('./roost.js').Place[]} */ ([]),
    ]
    for (const { kind, conversation = '', message, reaction } of replayed) {
      const [row, seq] = [state.conversations.get(conversation), (message ?? reaction)?.seq]
      if (!row || !seq || seq > keptTo(row) || kind === 'message') continue
      const key = `${conversation} ${seq}`
      const old = messages.get(key) ?? (await page(conversation, seq + 1, 1))[0]
      if (old?.seq !== seq) continue
      if (kind === 'recall') recalled.push({ conversation, seq })
      if (kind === 'edit') messages.set(key, { ...message, conversation })
      if (reaction) messages.set(key, react(old, reaction, state.user))
      rows.set(conversation, { ...row, review: true })
    }
    const position = { ...state.position, after, replay: reached < after ? reached : undefined }
    return {
      position,
      conversations: [...rows.values()],
      messages: [...messages.values()],
      recalled,
      replayed,
    }
  })
}
