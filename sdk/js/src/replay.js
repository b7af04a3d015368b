// Replays the queue items that a device skipped because it was far behind (see snapshot.js). They are needed for the
// application's event listeners, and to apply edits, recalls and reactions to messages that only this device still has.

import { keptTo, react } from './items.js'

/**
 * Replays one page, or ends the replay if nothing needs it. The caller must not apply queue items concurrently.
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
