// A notification handler's own operation on phones: it stores the newest items, and neither loads the list nor sends.

import { within } from './backoff.js'
import { withSizes } from './cache.js'
import { Connection } from './connection.js'
import { RoostError } from './errors.js'
import { newMessages, runs, unknown } from './items.js'
import { Logouts } from './logouts.js'
import * as lookups from './lookups.js'
import { Marks } from './marks.js'
import { withSenders } from './names.js'
import { web } from './platform.js'
import { hasNewOwner } from './snapshot.js'
import { State } from './state.js'
import { sharedName } from './tabs.js'
import { Tokens } from './token.js'

/**
 * @typedef {import('./types.js').Message} Message
 * @typedef {import('./platform.js').Platform} Platform
 * @typedef {import('./mobile.js').MobileOptions & { user: string, timeout_ms?: number }} ReceiveOptions
 */

/** A device that is more items behind leaves them to the client. */
const MAX_ITEMS = 200
/** So does one whose items name more conversations that it must ask for. */
const MAX_LOOKUPS = 8

/**
 * @param {ReceiveOptions} options
 * @returns {Promise<Message[]>} the new messages from others that it got within the time limit
 */
export async function receive({ timeout_ms = 4_000, ...options }) {
  const platform = { ...web, ...options.platform }
  if (!options.user) throw new TypeError('pass the signed-in user as `user`')
  const name = sharedName(options.name ?? '', options.user)
  const logouts = new Logouts(platform, options.nodes, options.fetch)
  const job = new Job(options, platform, timeout_ms / Math.min(options.nodes.length, 3))
  const { store, holder } =
    (!(await logouts.isErasing(name)) && (await platform.borrow?.(name, job.stop))) || {}
  if (holder?.receive) return holder.receive(timeout_ms)
  if (holder) throw new RoostError('store_locked', 'another handler has the storage')
  if (!store) throw new RoostError('signed_out', 'this user has no store on this device')
  const outcome = await within(
    timeout_ms,
    job.run(store).catch((error) => error),
  )
  job.stop()
  await store.close()
  if (outcome instanceof Error && !job.messages.length) throw outcome
  if (!outcome && !job.messages.length)
    throw new RoostError('timeout', 'receive reached its timeout', { retry: true })
  return job.messages
}

class Job {
  /** @type {Message[]} */
  messages = []
  #isStopped = false
  /** @type {Connection | undefined} */
  #connection
  #options
  #platform
  #patience
  #state = new State()
  #marks = new Marks()

  /** @param {ReceiveOptions} options @param {Platform} platform @param {number} patience for each node */
  constructor(options, platform, patience) {
    this.#patience = patience
    this.#options = options
    this.#platform = platform
  }

  stop = () => {
    this.#isStopped = true
    this.#connection?.end()
  }

  /** @param {import('./types.js').Store} store */
  async run(store) {
    const { nodes, user, device: given, token } = this.#options
    const { device, ...stored } = await store.load()
    this.#state.merge(stored)
    Object.assign(this.#state, { user, device: given ?? device })
    if (!stored.position || stored.position.emptied) return true
    const tokens = Object.assign(new Tokens(token, this.#platform), { user })
    let failure
    for (const node of nodes) {
      failure = await this.#visit(node, tokens, store).catch((error) => error)
      this.#connection?.end()
      if (!failure?.retry || this.#isStopped) break
    }
    return failure ?? true
  }

  /** @param {string} node @param {Tokens} tokens @param {import('./types.js').Store} store */
  async #visit(node, tokens, store) {
    const [state, platform, marks] = [this.#state, this.#platform, this.#marks]
    const { kind = platform.kind ?? 'app', WebSocket = platform.WebSocket ?? globalThis.WebSocket } =
      this.#options
    const token = await tokens.get()
    const connection = await Connection.open(node, WebSocket, platform, this.#patience, () => {})
    this.#connection = Object.assign(connection, { onMark: marks.read })
    // A `connect` now would replace the client that has taken the store.
    if (this.#isStopped) return
    const { after = 0, mark, cache_mark, applied } = state.position ?? {}
    const start = { after, mark, cache_mark, applied, window: 0, background: true, logout_key: true }
    const answer = await connection.request('connect', {
      token,
      device: { id: state.device, kind },
      ...start,
    })
    if (!answer.resumed || hasNewOwner(state, answer) || answer.tail - after > MAX_ITEMS) return
    marks.connected(state.position, answer)
    const page = await connection.request('pull', { after, limit: MAX_ITEMS, linearizable: true })
    /** @type {import('./types.js').Item[]} */
    const items = page.items
    if (items[0]?.seq !== after + 1) return
    const parts = { state, page: store.page.bind(store), now: () => answer.server_time_ms }
    for (const run of runs(items, state.user)) {
      const missing = [...unknown(state, run)]
      if (missing.length + run.filter(({ kind }) => kind === 'conversation').length > MAX_LOOKUPS) return
      const rows = await Promise.all(
        missing.map((id) => lookups.fetchConversation(connection, id, state.user)),
      )
      const found = rows.flatMap((row) => row ?? [])
      const transaction = await lookups.transactionFor(parts, connection, run, { found, listed: [] }, page)
      const taken = await transaction()
      // The application's listeners get these items through a replay.
      taken.position.replay ??= after
      const changes = withSenders(withSizes(marks.stamp(taken, state), state.conversations))
      if (this.#isStopped) return
      this.messages.push(...newMessages(changes, state.user))
      await store.commit(changes)
      state.merge(changes)
    }
  }
}
