// What a client does at a site (docs/sites.md): it follows how far the hub has the site's messages, and returns those
// that the hub has refused to their author.

/**
 * @typedef {import('./connection.js').Connection} Connection
 * @typedef {import('./types.js').Item} Item
 * @typedef {import('./types.js').Message} Message
 * @typedef {import('./types.js').Site} Site
 * @typedef {import('./sync.js').Sync['parts']} Parts
 */

/** The time between two pings while a message has not left the site, in milliseconds. */
export const SITE_POLL_MS = 2_000

/** The `error_reason` of an outbox entry that holds a message which the hub has refused. */
export const REFUSED_BY_HUB = 'refused_by_hub'

/** Whether a message is stored at this site, and has not reached the hub. @param {Site | undefined} site @param {Message} message */
export const isUnrelayed = (site, { seq, origin, at_ms }) =>
  site !== undefined && seq > 0 && !origin && at_ms > site.relayed_to_ms

/** Pings while a known message may not have left the site, since a node does not push its progress. */
export class SitePoller {
  /** @type {Site | undefined} */
  site
  /** No known message of this site is later. */
  #newest_ms = 0
  /** @type {Connection | undefined} */
  #connection
  /** Set until its ping is answered. @type {ReturnType<typeof setTimeout> | undefined} */
  #timer
  #parts

  /** @param {Pick<Parts, 'state' | 'isHidden' | 'tell'>} parts */
  constructor(parts) {
    this.#parts = parts
  }

  /** @param {Connection} [connection] @param {Pick<import('./types.js').Wire['Pong'], 'site' | 'server_time_ms'>} [connected] */
  use(connection, connected) {
    this.#cancel()
    this.#connection = connected?.site && connection
    if (!connected?.site) return
    // A row's last message may be from elsewhere, but those before it need not be.
    for (const { last, active_ms } of this.#parts.state.conversations.values())
      this.#newest_ms = Math.max(this.#newest_ms, last?.at_ms ?? active_ms)
    this.#learn(connected)
  }

  /** @param {import('./types.js').Changes} changes */
  note({ messages = [], outbox = [] }) {
    if (!this.#connection) return
    for (const message of [...messages, ...outbox.filter(({ operation }) => !operation)])
      if (isUnrelayed(this.site, message)) this.#newest_ms = Math.max(this.#newest_ms, message.at_ms)
  }

  /** Starts or stops pinging. */
  plan() {
    const [connection, { site }] = [this.#connection, this]
    if (!connection || !site || this.#newest_ms <= site.relayed_to_ms || this.#parts.isHidden())
      return this.#cancel()
    this.#timer ??= setTimeout(() => this.#ping(connection), SITE_POLL_MS)
  }

  /** @param {Connection} connection */
  async #ping(connection) {
    const pong = await connection.request('ping').catch(() => undefined)
    if (connection !== this.#connection || connection.why) return
    this.#cancel()
    this.#learn(pong ?? {})
  }

  /** @param {Partial<import('./types.js').Wire['Pong']>} response */
  #learn({ site, server_time_ms = 0 }) {
    if (site) {
      this.site = { ...site, checked_at_ms: server_time_ms }
      this.#parts.tell({ site: this.site })
    }
    this.plan()
  }

  #cancel() {
    clearTimeout(this.#timer)
    this.#timer = undefined
  }
}

/**
 * Puts the user's messages that these items recall as refused into the outbox, as failed sends. Call it before the items
 * are applied, which deletes the text.
 * @param {Pick<Parts, 'state' | 'page' | 'enqueue'>} parts @param {Item[]} items
 */
export async function keepRefused({ state, page, enqueue }, items) {
  for (const { kind, conversation = '', message: recalled } of items) {
    if (kind !== 'recall' || !recalled?.refused || recalled.sender !== state.user) continue
    const { seq, at_ms } = recalled
    // Each item about a recalled message is a recall.
    const client_id = `refused ${conversation} ${seq} ${at_ms}`
    if (state.lanes.all(`message ${client_id}`).length) continue
    const brought = items.filter((item) => item.conversation === conversation && item.kind !== 'recall')
    const newestFirst = [
      ...brought.map(({ message }) => message).reverse(),
      ...(await page(conversation, seq + 1, 1)),
      ...state.lanes.of({ conversation }).all('answered messages'),
    ]
    await enqueue({
      ...contentOf(newestFirst.find((message) => message?.seq === seq)),
      conversation,
      client_id,
      error: 'forbidden',
      error_reason: REFUSED_BY_HUB,
      error_message: 'the hub has refused the message',
    })
  }
}

/** What is needed to send a message again. One that this device never had is empty. @param {Partial<import('./types.js').Outgoing>} [message] */
function contentOf(message = { body: '' }) {
  const { body, body_base64, content_type, reply_to, thread, mentions, mention_all, data } = message
  const { at_ms = 0, expires_at_ms, ttl_ms = expires_at_ms && expires_at_ms - at_ms } = message
  const content = { body, body_base64, content_type, reply_to, thread, mentions, mention_all, data, ttl_ms }
  return Object.fromEntries(Object.entries(content).filter(([, value]) => value !== undefined))
}
