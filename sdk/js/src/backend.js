// `roost-im/backend`: the HTTP API, for an application's own servers.

import { downloadFields, pictureText, sendFields, withFileRefs } from './attachments.js'
import { downloadChunks, save, upload } from './backend-files.js'
import { parse, path, readText, Transport } from './backend-http.js'
import { backendChannel, readMessage } from './backend-stream.js'
import { lost, RoostError } from './errors.js'
import { randomId } from './random.js'
import { firstData } from './reply.js'
import { searchPage } from './search.js'
import { Stream } from './stream.js'

export { pictureFile } from './attachments.js'
export { verifyWebhook } from './backend-webhook.js'
export { REGENERATE } from './reply.js'
export { RoostError }

/**
 * @typedef {import('./backend-types.js').BackendOptions} BackendOptions
 * @typedef {import('./backend-types.js').Conversation} Conversation
 * @typedef {import('./backend-types.js').ConversationEntry} ConversationEntry
 * @typedef {import('./backend-types.js').ConversationInfo} ConversationInfo
 * @typedef {import('./backend-types.js').Deletion} Deletion
 * @typedef {import('./backend-types.js').Details} Details
 * @typedef {import('./backend-types.js').Device} Device
 * @typedef {import('./backend-types.js').Event} Event
 * @typedef {import('./backend-types.js').EventsPage} EventsPage
 * @typedef {import('./backend-types.js').FileUrl} FileUrl
 * @typedef {import('./backend-types.js').FilterRequest} FilterRequest
 * @typedef {import('./backend-types.js').Follower} Follower
 * @typedef {import('./backend-types.js').MessageOptions} MessageOptions
 * @typedef {import('./backend-types.js').PageOptions} PageOptions
 * @typedef {import('./backend-types.js').Policies} Policies
 * @typedef {import('./backend-types.js').Presence} Presence
 * @typedef {import('./backend-types.js').QueuePage} QueuePage
 * @typedef {import('./backend-types.js').ReadOptions} ReadOptions
 * @typedef {import('./backend-types.js').Report} Report
 * @typedef {import('./backend-types.js').Sent} Sent
 * @typedef {import('./backend-types.js').UploadOptions} UploadOptions
 * @typedef {import('./backend-types.js').User} User
 * @typedef {import('./backend-types.js').UserLimits} UserLimits
 * @typedef {import('./backend-types.js').Webhook} Webhook
 * @typedef {import('./backend-types.js').WebhookRequest} WebhookRequest
 * @typedef {import('./search.js').SearchHit} SearchHit
 * @typedef {import('./search.js').SearchPage} SearchPage
 * @typedef {import('./types.js').Attachment} Attachment
 * @typedef {import('./types.js').FileRef} FileRef
 * @typedef {import('./types.js').Member} Member
 * @typedef {import('./types.js').Message} Message
 * @typedef {import('./types.js').ReadersPage} ReadersPage
 * @typedef {import('./types.js').Retention} Retention
 */
/** @template Item @typedef {import('./backend-types.js').Page<Item>} Page */

/** How many direct conversation IDs are cached, so that a send takes one request. */
const MAX_CACHED_DIRECT = 10_000
/** The maximum number of list entries, users or files in one request. */
const BATCH = 100

/** Calls the HTTP API with a backend's token, at whichever node answers. */
export class Backend {
  #hasWarned = false
  #http
  /** @type {Map<string, string>} */
  #direct = new Map()

  /** @param {BackendOptions} options */
  constructor(options) {
    this.#http = new Transport(options)
  }

  /** Fails the calls that are under way, and all later ones, with `closed`. */
  close() {
    this.#http.close()
  }

  /**
   * Any other call of the API, such as `('GET', '/v1/cluster')`. It may be sent more than once.
   * @param {string} method @param {string} path @param {object} [body]
   * @param {Record<string, string | number | boolean | null | undefined>} [query]
   * @returns {Promise<any>}
   */
  async request(method, path, body, query) {
    if (!path.startsWith('/')) throw new TypeError('`path` begins with a slash')
    return this.#http.call(method.toUpperCase(), path, { body, query })
  }

  /**
   * A token for a user, valid for an hour or `ttl_s`; bound to a device if one is named.
   * @param {string} user @param {{ device?: string, ttl_s?: number }} [options]
   * @returns {Promise<{ token: string, expires_at_ms: number }>}
   */
  async createToken(user, { device, ttl_s } = {}) {
    return this.request('POST', path('tokens'), { user, device, ttl_s })
  }

  /**
   * Creates a conversation, or finds the one with this `key`, and resolves with its ID.
   * @param {Iterable<string>} members @param {import('./backend-types.js').NewConversation & Details} [options]
   * @returns {Promise<string>}
   */
  async createConversation(members, options = {}) {
    const { kind = 'group', owner, managed, key, ttl_ms, client_id } = options
    const created = await this.request('POST', path('conversations'), {
      ...details(options),
      kind,
      members: listOf(members),
      owner,
      managed,
      key,
      retention: ttl_ms === undefined ? undefined : { ttl_ms },
      client_id: client_id || randomId(),
    })
    return created.conversation
  }

  /** The conversation with this key, or `null`. @param {string} key @returns {Promise<ConversationEntry | null>} */
  async findConversation(key) {
    // Without a key, the response would be a page of all conversations.
    if (typeof key !== 'string') throw new TypeError('`key` is a string')
    const { conversations } = await this.#get(path('conversations'), { key })
    return conversations[0] ?? null
  }

  /**
   * Iterates over all conversations, or those with an ID, key or name prefix, sorted by that field. Pages load lazily.
   * @param {{ prefix?: string, key_prefix?: string, name_prefix?: string }} [filter] at most one
   * @returns {AsyncGenerator<ConversationEntry, void, undefined>}
   */
  allConversations({ prefix, key_prefix, name_prefix } = {}) {
    return this.#all('conversations', { prefix, key_prefix, name_prefix })
  }

  /** A conversation with its members. @param {string} conversation @returns {Promise<ConversationInfo>} */
  async conversation(conversation) {
    return this.#get(path('conversations', conversation))
  }

  /**
   * A user's conversations, as the user sees them.
   * @param {string} user @param {{ newest_first?: boolean, label?: string } & PageOptions} [options]
   * @returns {Promise<Page<Conversation>>}
   */
  async conversations(user, { after, limit, newest_first, label } = {}) {
    const order = newest_first ? 'activity' : undefined
    const page = await this.#get(path('users', user, 'conversations'), { after, limit, order, label })
    const withLast = (/** @type {Conversation} */ row) => ({
      ...row,
      last: row.last ? messageIn(row.id, row.last) : null,
    })
    return pageOf(page.conversations.map(withLast), page)
  }

  /**
   * Who belongs to a conversation, and how far each has read it.
   * @param {string} conversation @param {PageOptions} [options] @returns {Promise<Page<Member>>}
   */
  async members(conversation, { after, limit } = {}) {
    const page = await this.#get(path('conversations', conversation, 'members'), { after, limit })
    return pageOf(page.members, page)
  }

  /** Deletes a conversation for all of its members. @param {string} conversation */
  async deleteConversation(conversation) {
    await this.request('DELETE', path('conversations', conversation))
  }

  /**
   * Updates the given fields; an empty string clears one. With `version`, the update applies only if that version is
   * current.
   * @param {string} conversation @param {Details & { version?: number }} changes
   * @returns {Promise<{ version: number, done: boolean }>}
   */
  async changeConversation(conversation, changes) {
    const body = { ...details(changes), version: changes.version }
    const { version, done } = await this.request('PATCH', path('conversations', conversation), body)
    return { version, done }
  }

  /** Adds a member. Does nothing if the user is already a member. @param {string} conversation @param {string} user */
  async addMember(conversation, user) {
    await this.request('PUT', path('conversations', conversation, 'members', user))
  }

  /** Removes a member. Does nothing if the user is not a member. @param {string} conversation @param {string} user */
  async removeMember(conversation, user) {
    await this.request('DELETE', path('conversations', conversation, 'members', user))
  }

  /**
   * Changes how long a conversation keeps its messages, including existing ones.
   * @param {string} conversation @param {Retention | number} retention a number is milliseconds
   */
  async setRetention(conversation, retention) {
    await this.request('PUT', path('conversations', conversation, 'retention'), retentionBody(retention))
  }

  /**
   * Counts the messages that `setRetention` would delete now.
   * @param {string} conversation @param {Retention | number} retention @returns {Promise<number>}
   */
  async dryRunRetention(conversation, retention) {
    const place = path('conversations', conversation, 'retention', 'dry-run')
    return (await this.request('POST', place, retentionBody(retention))).messages
  }

  /**
   * Changes a member's role. A new owner replaces the old one.
   * @param {string} conversation @param {string} user @param {import('./backend-types.js').Role} role
   */
  async setRole(conversation, user, role) {
    await this.request('PUT', path('conversations', conversation, 'members', user, 'role'), { role })
  }

  /**
   * Keeps a member from writing, until a time or until `on: false`.
   * @param {string} conversation @param {string} user @param {{ until_ms?: number, on?: boolean }} [options]
   */
  async mute(conversation, user, { until_ms, on = true } = {}) {
    const place = path('conversations', conversation, 'members', user, 'mute')
    await (on ? this.request('PUT', place, { until_ms }) : this.request('DELETE', place))
  }

  /**
   * Removes a user, who cannot be added again until `on: false`.
   * @param {string} conversation @param {string} user @param {{ on?: boolean }} [options]
   */
  async ban(conversation, user, options = {}) {
    await this.request(switchMethod(options), path('conversations', conversation, 'banned', user))
  }

  /**
   * Sends on behalf of a user: `to` another user, or in a `conversation`. Resolves when a majority of the nodes has
   * stored it. After `unreachable`, repeat it with the same `client_id`: it is stored once.
   * @param {string | Uint8Array | null | undefined} body optional with `files`
   * @param {MessageOptions & { sender: string, to?: string, conversation?: string, silent?: boolean, system?: boolean, mention_all?: boolean }} options
   * @returns {Promise<Sent>}
   */
  async send(body, options) {
    const { sender, to, conversation, silent, system, mention_all } = options
    const message = { ...messageFields(body, options), sender, silent, system, mention_all }
    if (conversation !== undefined && to === undefined) return this.#send(conversation, message)
    if (conversation !== undefined || to === undefined)
      throw new TypeError('`send` takes either `to` or `conversation`')
    if (!sender) throw new TypeError('`send` needs a `sender`')
    const pair = JSON.stringify([sender, to])
    const known = this.#direct.get(pair)
    try {
      if (known) return await this.#send(known, message)
    } catch (error) {
      // The cached conversation may have been deleted.
      if (!(error instanceof RoostError && error.code === 'not_found')) throw error
    }
    const created = await this.createConversation([to], { kind: 'direct', owner: sender })
    if (this.#direct.size >= MAX_CACHED_DIRECT) this.#direct.clear()
    this.#direct.set(pair, created)
    return this.#send(created, message)
  }

  /**
   * Sends a message from the application. Its `sender` need not be a member, and is `system` by default. Only with
   * `notify` does it count as unread and cause a notification.
   * @param {string} conversation @param {string | Uint8Array | null} [body]
   * @param {MessageOptions & { sender?: string, notify?: boolean }} [options]
   * @returns {Promise<Sent>}
   */
  async sendSystem(conversation, body, options = {}) {
    const { sender, notify } = options
    return this.#send(conversation, { ...messageFields(body, options), sender, notify, system: true })
  }

  /**
   * Streams a user's message, as the client's `stream` does, wherever `send` works. Repeating it with the same `client_id` completes an
   * interrupted message, and leaves a complete one as it is.
   * @param {import('./stream.js').Pieces} pieces @param {import('./backend-types.js').StreamOptions} options
   * @returns {Promise<Message>}
   */
  async sendStream(pieces, options) {
    const { sender, to, conversation, silent } = options
    const stream = new Stream(backendChannel(this, sender), pieces)
    const fields = { ...messageFields('', options), data: firstData(options), silent, streaming: true }
    const start = async () => {
      const request = { ...fields, to, conversation }
      const { duplicate, applied, ...sent } = await this.act(sender, 'send', request, { as_backend: true })
      if (!duplicate) return { ...fields, ...sent, sender }
      const found = await readMessage(this, sent)
      if (!found) throw new RoostError('not_found', 'the message was recalled')
      if (found.edited_at_ms || !(found.streaming || found.interrupted)) stream.skip()
      return found
    }
    return stream.write(start())
  }

  /**
   * Streams a message again, in place. An earlier call that still writes it, in any process, ends with `forbidden`.
   * @param {string} conversation @param {number} seq @param {import('./stream.js').Pieces} pieces
   * @param {{ client_id?: string }} [options] an idempotency key, valid for a day
   * @returns {Promise<Message>}
   */
  async restream(conversation, seq, pieces, { client_id } = {}) {
    const found = await readMessage(this, { conversation, seq })
    const stream = new Stream(backendChannel(this, found?.sender ?? ''), pieces)
    return stream.write(stream.restart(found, client_id))
  }

  /**
   * Changes a message's body, its data or both, whoever sent it. `data` is replaced as a whole. With `version` (0 for a
   * message that has none), it fails with `already_exists` if the message has changed, and resolves with the new one.
   * @param {string} conversation @param {number} seq
   * @param {{ body?: string | Uint8Array, data?: Record<string, string>, version?: number }} changes
   * @returns {Promise<number | undefined>}
   */
  async editMessage(conversation, seq, { body, data, version }) {
    if (body === undefined && data === undefined) throw new TypeError('an edit needs `body` or `data`')
    const change = { ...(body !== undefined && bodyFields(body)), data, version, client_id: randomId() }
    return (await this.request('PATCH', path('conversations', conversation, 'messages', seq), change)).version
  }

  /**
   * Ends a streaming message for good, with its text so far or with `body`.
   * @param {string} conversation @param {number} seq @param {{ body?: string }} [options]
   */
  async stop(conversation, seq, { body } = {}) {
    const change = { body, interrupted: body === undefined, final: true, client_id: randomId() }
    await this.request('PATCH', path('conversations', conversation, 'messages', seq), change)
  }

  /**
   * The newest messages, the newest `before` one, or the oldest `after` one, in ascending order. With `thread`, only
   * the replies to that message.
   * @param {string} conversation @param {{ before?: number, after?: number, thread?: number, limit?: number }} [options]
   * @returns {Promise<{ items: Message[], more: boolean }>}
   */
  async history(conversation, { before, after, thread, limit } = {}) {
    const place = path('conversations', conversation, 'messages')
    /** @type {{ messages: Message[], more: boolean }} */
    const { messages, more } = await this.#get(place, { before, after, thread, limit })
    return { items: messages.map((message) => messageIn(conversation, message)), more }
  }

  /**
   * A page of the messages whose body or file names have all terms of `text`, newest first: those that `user` can see,
   * or with `everything: true` all. It reflects every acknowledged write, unless `local` is set.
   * @param {string} text
   * @param {Omit<import('./search.js').SearchOptions, 'listed'> & { user?: string, everything?: boolean, local?: boolean }} [options]
   * @returns {Promise<SearchPage>}
   */
  async search(text, options = {}) {
    const { user, everything, conversation, sender, from_ms, to_ms, after, limit, local, ...others } = options
    const [unknown] = Object.keys(others)
    if (unknown) throw new TypeError(`\`search\` has no option \`${unknown}\``)
    const choice = '`search` takes either a `user` or `everything: true`'
    if ('user' in options || 'everything' in options) {
      if (!user && everything !== true) throw new TypeError(choice)
    } else if (!conversation && !this.#hasWarned) {
      this.#hasWarned = true
      process.emitWarning(`${choice}; with neither, it searches everything`, 'DeprecationWarning')
    }
    const query = { text, user, conversation, sender, from_ms, to_ms, after, limit, local }
    return searchPage(await this.request('POST', path('search'), query))
  }

  /**
   * A page of the members who have read a message, or with `unread` have not. With `user`, it is what that member would get.
   * @param {string} conversation @param {number} seq
   * @param {import('./types.js').ReadersOptions & { user?: string }} [options]
   * @returns {Promise<ReadersPage>}
   */
  async readers(conversation, seq, { unread, user, after, limit } = {}) {
    const query = { unread, user, after, limit }
    return this.#get(path('conversations', conversation, 'messages', seq, 'readers'), query)
  }

  /** Recalls a message, whoever sent it. @param {string} conversation @param {number} seq */
  async recall(conversation, seq) {
    await this.request('DELETE', path('conversations', conversation, 'messages', seq))
  }

  /**
   * Performs an operation of the client protocol for a user: `act('ann', 'set_profile', { name: 'Ann' })`.
   * @param {string} user @param {string} operation @param {Record<string, unknown>} [fields]
   * @param {{ as_backend?: boolean }} [options] `as_backend` gives it the backend's permissions
   * @returns {Promise<any>} the operation's `ok`
   */
  async act(user, operation, fields = {}, { as_backend } = {}) {
    const request = { [operation]: { ...fields, client_id: fields.client_id ?? randomId() } }
    return this.request('POST', path('users', user, 'requests'), request, { as_backend })
  }

  /**
   * Reads a user's delivery queue above `after`, without moving any device's cursor.
   * @param {string} user @param {{ after?: number, limit?: number, mark?: string }} [options] @returns {Promise<QueuePage>}
   */
  async queue(user, { after, limit, mark } = {}) {
    const page = await this.#get(path('users', user, 'queue'), { after, limit, mark })
    return { ...page, items: page.items.map(withPlacedMessage) }
  }

  /**
   * Reads the cluster-wide event feed. Without `after`, `next` is the feed's current end. With `wait_s`, up to 60, it
   * long-polls until there is an event.
   * @param {string} [after]
   * @param {{ wait_s?: number, limit?: number, kinds?: Iterable<string>, conversation?: string, signal?: AbortSignal }} [options]
   * @returns {Promise<EventsPage>}
   */
  async events(after, { wait_s = 0, limit, kinds = [], conversation, signal } = {}) {
    const query = { after, limit, kinds: listOf(kinds).join() || undefined, conversation }
    const page = await this.#http.call('GET', path('events'), { query, wait_ms: wait_s * 1_000, signal })
    return { ...page, events: page.events.map(withPlacedMessage) }
  }

  /** All webhooks. This and the calls that change them need an admin token. @returns {Promise<Webhook[]>} */
  async webhooks() {
    const first = await this.#get(path('webhooks'))
    if (first.called_by === first.node) return first.webhooks
    // Only the node that delivers the webhooks knows their delivery status.
    for (const node of this.#http.nodes) {
      const other = await this.#http.readAt(node, path('webhooks')).catch(() => undefined)
      if (other && other.called_by === other.node) return other.webhooks
    }
    return first.webhooks
  }

  /**
   * Creates or updates a webhook, for the event feed or for one `user`'s queue. Resolves with a new webhook's secret,
   * which is returned only once; `renewWebhookSecret` rotates it.
   * @param {string} webhook @param {string} url
   * @param {{ user?: string, kinds?: Iterable<string>, paused?: boolean, max_bot_chain?: number }} [options]
   * @returns {Promise<string | null>}
   */
  async setWebhook(webhook, url, { user, kinds = [], paused, max_bot_chain } = {}) {
    const settings = { url, user, kinds: listOf(kinds), paused, max_bot_chain }
    return (await this.request('PUT', path('webhooks', webhook), settings)).secret
  }

  /**
   * Rotates a webhook's secret. Requests are also signed with the previous secret until the next rotation.
   * @param {string} webhook @returns {Promise<string>}
   */
  async renewWebhookSecret(webhook) {
    return (await this.request('POST', path('webhooks', webhook, 'secret'))).secret
  }

  /**
   * Redelivers all retained events, or those after a feed cursor.
   * @param {string} webhook @param {{ after?: string }} [options]
   */
  async replayWebhook(webhook, { after } = {}) {
    await this.request('POST', path('webhooks', webhook, 'replay'), { after })
  }

  /** @param {string} webhook */
  async removeWebhook(webhook) {
    await this.request('DELETE', path('webhooks', webhook))
  }

  /** The cluster-wide permissions of users. This and `setPolicies` need an admin token. @returns {Promise<Policies>} */
  async policies() {
    return this.#get(path('policies'))
  }

  /** Replaces all policies: one that is left out gets its default. @param {Partial<Policies>} policies */
  async setPolicies(policies) {
    await this.request('PUT', path('policies'), policies)
  }

  /**
   * Iterates over all users, or those with an ID or name prefix, sorted by that field. `search` matches words of both.
   * Pages load lazily.
   * @param {{ prefix?: string, name_prefix?: string, search?: string }} [filter] at most one
   * @returns {AsyncGenerator<User, void, undefined>}
   */
  allUsers({ prefix, name_prefix, search } = {}) {
    return this.#all('users', { prefix, name_prefix, search })
  }

  /**
   * Whether users are online, and when they were last seen, by ID.
   * @param {Iterable<string>} users @returns {Promise<Record<string, Presence>>}
   */
  async presence(users) {
    const all = [...new Set(listOf(users))]
    /** @type {[string, Presence][]} */
    const found = []
    // Commas separate the IDs in the query.
    for (const user of all.filter((user) => user.includes(',')))
      found.push([user, await this.#get(path('users', user, 'presence'))])
    for (const batch of batches(all.filter((user) => !user.includes(',')))) {
      const response = await this.#get(path('presence'), { users: batch.join() })
      found.push(...Object.entries(response.users))
    }
    return Object.fromEntries(found)
  }

  /** A user's devices. @param {string} user @returns {Promise<Device[]>} */
  async devices(user) {
    return (await this.#get(path('users', user, 'devices'))).devices
  }

  /**
   * Removes a device and closes its connection. With `revoke`, its tokens stop working.
   * @param {string} user @param {string} device @param {{ revoke?: boolean }} [options]
   */
  async removeDevice(user, device, { revoke } = {}) {
    await this.request('DELETE', path('users', user, 'devices', device), undefined, { revoke })
  }

  /** Closes a user's connections, removes its push tokens, and revokes its tokens so far. @param {string} user */
  async signOut(user) {
    await this.request('POST', path('users', user, 'sign-out'))
  }

  /** A user's own values for the policies' limits. @param {string} user @returns {Promise<UserLimits>} */
  async userLimits(user) {
    return this.#get(path('users', user, 'limits'))
  }

  /** Replaces them: one that is left out returns to the policy's value. @param {string} user @param {UserLimits} limits */
  async setUserLimits(user, limits) {
    await this.request('PUT', path('users', user, 'limits'), limits)
  }

  /** Revokes a name's tokens so far, and all that they have issued. It needs an admin token. @param {string} name */
  async revokeName(name) {
    await this.request('POST', path('revocations', 'names', name))
  }

  /**
   * Closes a user's connections and refuses new ones, until `on: false`.
   * @param {string} user @param {{ on?: boolean }} [options]
   */
  async suspend(user, options = {}) {
    await this.request(switchMethod(options), path('users', user, 'suspension'))
  }

  /** Since when a user is suspended, or `null`. @param {string} user @returns {Promise<number | null>} */
  async suspendedSinceMs(user) {
    return (await this.#get(path('users', user, 'suspension'))).since_ms
  }

  /**
   * Deletes a user. Its messages stay without its name, or are recalled with `keep_messages: false`.
   * @param {string} user @param {{ keep_messages?: boolean }} [options] @returns {Promise<Deletion>}
   */
  async deleteUser(user, { keep_messages = true } = {}) {
    const query = { messages: keep_messages ? 'keep' : 'remove' }
    const deletion = await this.request('DELETE', path('users', user), undefined, query)
    // The response is empty if an earlier attempt deleted the user.
    return 'done' in deletion ? deletion : this.deletion(user)
  }

  /** The progress of a user's deletion. @param {string} user @returns {Promise<Deletion>} */
  async deletion(user) {
    return this.#get(path('users', user, 'deletion'))
  }

  /** Allows a deleted user's ID to be used again. None of its data comes back. @param {string} user */
  async restoreUser(user) {
    await this.request('PUT', path('users', user))
  }

  /**
   * Exports all of a user's data and messages.
   * @param {string} user @returns {Promise<{ kind: string, [field: string]: any }[]>}
   */
  async exportUser(user) {
    const place = path('users', user, 'export')
    return this.#http.persist(async () => {
      const text = await readText(await this.#http.open(place, {}), Infinity)
      const lines = text.split('\n').slice(0, -1).map(parse)
      if (lines.pop()?.kind !== 'end') throw lost('the export is incomplete')
      return lines
    })
  }

  /**
   * The followers of a WeChat official account who have written or were bound; with `held`, those whose messages are held.
   * @param {string} account its name in `roost wechat set` @param {{ held?: boolean } & PageOptions} [options]
   * @returns {Promise<Page<Follower>>}
   */
  async followers(account, { after, limit, held } = {}) {
    const page = await this.#get(path('wechat', account, 'followers'), { after, limit, held })
    return pageOf(page.followers, page)
  }

  /** Who a follower is, and whether replies are held. @param {string} account @param {string} openid @returns {Promise<Follower>} */
  async follower(account, openid) {
    return this.#get(path('wechat', account, 'followers', openid))
  }

  /**
   * From now on the follower writes as this user, and is sent what this user receives.
   * @param {string} account @param {string} openid @param {string} user @returns {Promise<Follower>}
   */
  async bindFollower(account, openid, user) {
    return this.request('PUT', path('wechat', account, 'followers', openid), { user })
  }

  /** Undoes `bindFollower`: the follower acts as its own user again. @param {string} account @param {string} openid */
  async unbindFollower(account, openid) {
    await this.request('DELETE', path('wechat', account, 'followers', openid))
  }

  /** All open reports, oldest first. @returns {AsyncGenerator<Report, void, undefined>} */
  async *reports() {
    for await (const report of this.#all('reports')) yield withPlacedMessage(report)
  }

  /** An open report. @param {number} id @returns {Promise<Report>} */
  async report(id) {
    return withPlacedMessage(await this.#get(path('reports', id)))
  }

  /** Deletes a report, with its copy of the message. @param {number} id */
  async closeReport(id) {
    await this.request('DELETE', path('reports', id))
  }

  /**
   * Stores a file for a `user`. It is deleted unless it is used within a day.
   * @param {string | import('./types.js').FileData} source a path, or the content
   * @param {UploadOptions} options
   * @returns {Promise<Attachment>}
   */
  async upload(source, options) {
    return upload(this.#http, source, options)
  }

  /**
   * A page of all files, of those that a `user` uploaded, or of those in a `conversation`.
   * @param {{ user?: string, conversation?: string, after?: string, limit?: number }} [options] `after` is the previous page's `next`
   * @returns {Promise<{ files: import('./types.js').StoredFile[], more: boolean, next: string | null }>}
   */
  async listFiles(options) {
    return this.#get(path('files'), options)
  }

  /** Deletes a file everywhere, including forwarded copies. @param {FileRef} file */
  async removeFile(file) {
    await this.request('DELETE', path('files', file.id))
  }

  /**
   * The storage used by one user's files, or by all files.
   * @param {{ user?: string }} [options] @returns {Promise<import('./types.js').FileUsage>}
   */
  async fileUsage({ user } = {}) {
    return this.#get(path('file-usage'), { user })
  }

  /**
   * Sets one user's quota; `null` returns to the default.
   * @param {string} user @param {number | null} quota_bytes @returns {Promise<import('./types.js').FileUsage>}
   */
  async setFileQuota(user, quota_bytes) {
    return this.request('PUT', path('users', user, 'file-quota'), { quota_bytes })
  }

  /** Deletes a file that was never sent. @param {FileRef} file */
  async deleteUpload(file) {
    await this.#http.call('DELETE', path('uploads', file.id), { headers: { 'tus-resumable': '1.0.0' } })
  }

  /**
   * Writes a file to `path`, which changes only once all bytes are there, and resolves with its size. Never make the
   * path from the file's `name`, which its sender chose.
   * @param {FileRef} file @param {string} path
   * @param {ReadOptions & { onProgress?: import('./backend-types.js').OnProgress }} [options]
   */
  async download(file, path, options = {}) {
    return save(downloadChunks(this.#http, file, options), path)
  }

  /**
   * A file's bytes in pieces, from the offset `start`, for `for await`.
   * @param {FileRef} file @param {ReadOptions & { start?: number }} [options]
   */
  stream(file, options = {}) {
    return downloadChunks(this.#http, file, options)
  }

  /**
   * A URL that needs no token for each file, in order; `null` for one that is not visible.
   * @param {Iterable<FileRef>} files @param {ReadOptions} [options] @returns {Promise<(FileUrl | null)[]>}
   */
  async fileUrls(files, { thumbnail, user, signal } = {}) {
    const found = []
    for (const batch of batches([...files].map((file) => ({ ...downloadFields(file, thumbnail), user })))) {
      /** @type {{ urls: (string | null)[], valid_ms: number }} */
      const { urls, valid_ms } = await this.#http.call('POST', path('file-urls'), {
        body: { files: batch },
        signal,
      })
      found.push(...urls.map((url) => (url ? { url: this.#http.node + url, path: url, valid_ms } : null)))
    }
    return found
  }

  /** @param {string} path @param {import('./backend-http.js').Query} [query] */
  #get(path, query) {
    return this.#http.call('GET', path, { query })
  }

  /** The entries of all pages of a list. A page may be empty although more follow. @param {string} name @param {object} [filter] */
  async *#all(name, filter) {
    let page
    do {
      page = await this.#get(path(name), { ...filter, after: page?.next, limit: BATCH })
      yield* page[name]
    } while (page.more)
  }

  /** @param {string} conversation @param {object} message @returns {Promise<Sent>} */
  #send(conversation, message) {
    return this.request('POST', path('conversations', conversation, 'messages'), message)
  }
}

/**
 * Converts an iterable to an array. Rejects a string, which would be split into characters.
 * @param {Iterable<string>} values
 */
function listOf(values) {
  if (typeof values === 'string') throw new TypeError(`expected a list, such as ${JSON.stringify([values])}`)
  return [...values]
}

/** @template T @param {T[]} all */
function* batches(all) {
  for (let start = 0; start < all.length; start += BATCH) yield all.slice(start, start + BATCH)
}

/** The method that turns a ban or a suspension on or off. @param {{ on?: boolean }} options */
function switchMethod(options) {
  // The user client's `ban` takes a plain `false` to lift a ban. Here that would silently mean `on: true`.
  if (typeof options !== 'object') throw new TypeError('expected options, such as { on: false }')
  return (options.on ?? true) ? 'PUT' : 'DELETE'
}

/** @template Item @param {Item[]} items @param {{ more: boolean, next: string | null }} page */
const pageOf = (items, { more, next }) => ({ items, more, next: next ?? undefined })

/** @param {Details} details */
const details = ({ name, picture, data, terms, label, labels }) => ({
  name,
  picture: pictureText(picture),
  data,
  terms,
  label,
  labels,
})

/** @param {Retention | number} retention */
const retentionBody = (retention) => ({
  retention: typeof retention === 'number' ? { ttl_ms: retention } : retention,
})

/** @param {string | Uint8Array} body */
function bodyFields(body) {
  if (typeof body === 'string') return { body }
  if (body instanceof Uint8Array) return { body_base64: Buffer.from(body).toString('base64') }
  throw new TypeError('a body is a string or a Uint8Array')
}

/** @param {string | Uint8Array | null | undefined} body @param {MessageOptions} options */
function messageFields(
  body,
  { client_id, content_type, ttl_ms, reply_to, thread, keep_unread = true, mentions, data, files },
) {
  if (body == null && !files?.length) throw new TypeError('a message needs a body or `files`')
  return {
    ...bodyFields(body ?? ''),
    client_id: client_id || randomId(),
    content_type,
    ttl_ms,
    reply_to,
    thread,
    keep_unread: thread ? keep_unread : undefined,
    mentions,
    data,
    files: files?.map((file) => sendFields(/** @type {Attachment} */ (file))),
  }
}

/** Adds the conversation's ID to a message and its files. @param {string} conversation @param {Message} message */
const messageIn = (conversation, message) => withFileRefs({ ...message, conversation })

/**
 * Applies `messageIn` to the message of a queue item, an event or a report.
 * @template {{ conversation?: string, message?: Message }} T @param {T} holder
 */
const withPlacedMessage = (holder) =>
  holder.conversation && holder.message
    ? { ...holder, message: messageIn(holder.conversation, holder.message) }
    : holder
