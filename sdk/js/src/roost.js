// The SDK's face: one object for each tab or program.

import { allPlaced, handedOut, lastPlaced, pending, pictureText } from './attachments.js'
import { Device } from './device.js'
import { Display } from './display.js'
import { RoostError } from './errors.js'
import { Excerpt, readOne, storedOne } from './excerpt.js'
import { Files } from './files.js'
import { History } from './history.js'
import { conversation, readBy } from './items.js'
import { Live, tell } from './live.js'
import { Presence } from './presence.js'
import { subscribe, unsubscribe } from './push.js'
import { randomId } from './random.js'
import { searchPage } from './search.js'
import { Stream } from './stream.js'
import { same } from './variant.js'
import { inBatches } from './watches.js'

/**
 * @typedef {import('./types.js').Changes} Changes
 * @typedef {import('./types.js').Conversation} Conversation
 * @typedef {import('./types.js').FileRef} FileRef
 * @typedef {import('./types.js').Member} Member
 * @typedef {import('./types.js').Message} Message
 * @typedef {import('./types.js').Profile} Profile
 * @typedef {import('./types.js').Relation} Relation
 * @typedef {import('./types.js').Store} Store
 * @typedef {import('./types.js').Status} Status
 * @typedef {import('./types.js').Terms} Terms
 * @typedef {import('./types.js').Retention} Retention
 * @typedef {{ conversation: string, to?: undefined } | { to: string, conversation?: undefined }} Target
 *   a conversation, or the direct one with a user
 * @typedef {{ conversation: string, seq: number }} Place a message, or anything that names one
 * @typedef {import('./types.js').Optional<Pick<Message, 'content_type' | 'reply_to' | 'thread' | 'mentions' | 'data' | 'silent'> & { ttl_ms?: number, keep_unread?: boolean, files?: (FileRef | string)[] }>} SendOptions
 * @typedef {object} NewConversation
 * @property {'group' | 'channel'} [kind]
 * @property {string} [name]
 * @property {string[]} members
 * @property {Retention} [retention]
 * @property {string | FileRef} [picture] may be an uploaded file
 * @property {Record<string, string>} [data] the application's own
 * @property {Terms} [terms]
 */

/**
 * @typedef {object} Options
 * @property {string[]} [nodes] addresses such as `10.0.0.1:7070` or `https://chat.example.org`; in a
 *   page, where it came from by default
 * @property {string | (() => string | Promise<string>)} token a token, or how to get a fresh one
 * @property {string} [user] whom the tokens name: then what is stored shows before the first token is there
 * @property {string} [device] a lasting name for this device; by default a random one, kept with the rest
 * @property {'app' | 'web' | 'official_account' | 'mini_program'} [kind]
 * @property {Store} [store] where to keep things; by default IndexedDB, or memory where there is none
 * @property {string} [name] tells clusters apart that are used from one web origin
 * @property {typeof WebSocket} [WebSocket]
 * @property {(url: string, init: RequestInit) => Promise<Response>} [fetch] for files
 * @property {Partial<import('./platform.js').Platform>} [platform] used in place of the browser's globals
 */

/**
 * @typedef {object} Events
 * @property {Message} message somebody else wrote
 * @property {Message} edit
 * @property {Place & { sender: string, at_ms: number }} recall
 * @property {Place & { user: string }} read
 * @property {Place & { user: string, text: string, on: boolean, count: number }} reaction somebody reacts to a
 *   message, or no longer does; `count` do so now
 * @property {{ conversation: string, user: string, change: 'joined' | 'left' | 'removed' }} member
 * @property {{ conversation: string }} conversation one shows something else, or its members have other roles
 * @property {Relation} relation another user is something else to this one
 * @property {{ conversation: string, user: string }} typing
 * @property {import('./types.js').Signal} signal
 * @property {import('./types.js').Damage} damaged a phone's storage was damaged, and is filled again from the cluster
 */

/** How long somebody types after the last sign of it, in milliseconds. */
const TYPING_MS = 5_000

/** How long a logout waits for the cluster; and how long if the last attempt to connect failed. */
const [LOGOUT_MS, LOGOUT_OFFLINE_MS] = [5_000, 1_000]

/** What few wait for need not tell them that the client is closed. @param {RoostError} error */
const unlessClosed = (error) => {
  if (error.code !== 'closed') throw error
}

/** A message that left the outbox, without what only that needs. @param {import('./types.js').Outgoing} entry @returns {Message} */
const stored = ({ place: _, to: __, ttl_ms: ___, restores: ____, ...message }) => message

/** @param {Target | string} target a conversation's id stands for it @returns {Target} */
const targetOf = (target) =>
  typeof target === 'string'
    ? { conversation: target }
    : /** @type {Target} */ ({ conversation: target.conversation, to: target.to })

/** A user's connection to a Roost cluster, with all that this device keeps of it. */
export class Roost {
  /** The user's conversations, by newest activity. @type {Live<Conversation[]>} */
  conversations = new Live(/** @type {Conversation[]} */ ([]))
  /** Whether a node serves this device now, which one, and what went wrong last. @type {Live<Status>} */
  status = new Live(/** @type {Status} */ ({ state: 'connecting' }))

  #device
  #display
  #presence
  #isLoggedOut = false
  /** @type {Map<string, History | Excerpt>} */
  #histories = new Map()
  /** Sends that nobody has answered yet, by `client_id`. @type {Map<string | undefined, { resolve: (message: Message) => void, reject: (error: Error) => void }>} */
  #sends = new Map()
  /** @type {Map<string, Set<(event: any) => void>>} */
  #listeners = new Map()
  /** @type {Map<string, ReturnType<typeof setTimeout>>} */
  #typists = new Map()

  /** @param {Options} options */
  constructor(options) {
    this.#device = new Device(options, {
      changed: (changes) => this.#isLoggedOut || this.#changed(allPlaced(changes)),
      noticed: (notice) => this.#isLoggedOut || this.#noticed(notice),
    })
    this.#display = new Display(this.#device, (conversation) => {
      this.#showList()
      for (const history of this.#histories.values())
        if (conversation && this.#device.state.lane(history.target) === conversation) history.refresh()
    })
    this.#presence = new Presence(this.#device)
    /** Who is online, of those that were given to `watch`. @type {Live<Record<string, boolean>>} */
    this.online = this.#presence.online
    /** Uploads, downloads and signed URLs. @type {Files} */
    this.files = new (this.#device.platform.Files ?? Files)(this.#device, this.status)
  }

  /** The user's name, once the first token or the option `user` tells it. */
  get user() {
    return this.#device.state.user
  }

  // Messages

  /**
   * Sends a message into a `conversation`, or `to` a user. It is in `history` at once, and goes out
   * when there is a connection, also after a restart. `reply_to` is the `seq` of the message that it answers.
   * `thread` is the `seq` of the message in whose thread it is a reply. Earlier messages then stay unread, unless
   * `keep_unread` is false.
   * `files` are uploaded ones, or those of other messages, which are forwarded.
   * @param {Target & Pick<Message, 'body' | 'body_base64'> & SendOptions} message
   * @returns {Promise<Message>} resolves when the cluster has stored it, rejects if it refuses
   */
  send(message) {
    return this.#send(message)
  }

  /**
   * Sends a message whose text members see grow. If `pieces` throws or passes 64 KiB, the message is marked as
   * interrupted. If the message is recalled or stopped, `pieces` is closed.
   * @param {Target | string} target
   * @param {import('./stream.js').Pieces} pieces of its text
   * @param {SendOptions} [options]
   * @returns {Promise<Message>} resolves when the cluster has stored the whole text; rejects in all other cases
   */
  async stream(target, pieces, options) {
    const stream = new Stream(this, this.#device, pieces)
    return stream.write(this.#send({ ...options, ...targetOf(target), body: '' }, true))
  }

  /** @param {Parameters<Roost['send']>[0]} given @param {true} [streaming] */
  #send({ conversation = '', to, body, body_base64, files, ...options }, streaming) {
    const { content_type, ttl_ms, reply_to, thread, keep_unread, mentions, data, silent } = options
    const client_id = randomId(this.#device.platform)
    /** @type {Promise<Message>} */
    const sent = new Promise((resolve, reject) => this.#sends.set(client_id, { resolve, reject }))
    // Who does not wait for it finds a refused message in the history.
    sent.catch(() => {})
    const given = {
      to,
      body,
      body_base64,
      content_type,
      ttl_ms,
      reply_to,
      thread,
      keep_unread,
      streaming,
      mentions,
      data,
      silent,
    }
    // Without a body, a message with files is stored with an empty one.
    const attached = files?.length && { files: files.map(pending), body: body_base64 ? body : (body ?? '') }
    // A copy: each repetition must be the same request, whatever becomes of what was given.
    const message = JSON.parse(JSON.stringify({ conversation, client_id, ...given, ...attached }))
    this.#device.enqueue(message).catch((error) => this.#settle(message, error))
    return sent
  }

  /** Takes a message out of the outbox that was refused, or could not be sent yet. @param {Message} message */
  async discard({ place }) {
    if (place) await this.#device.discard(place)
  }

  /** What `setDraft` has stored. @param {string} key */
  async draft(key) {
    return (await this.#device.store()).draft?.(key)
  }

  /** Stores a draft in the browser until logout; `undefined` deletes it. @param {string} key @param {unknown} draft */
  async setDraft(key, draft) {
    await (await this.#device.store()).setDraft?.(key, draft)
  }

  /**
   * The newest messages of a conversation, live; the same object each time.
   * @overload
   * @param {Target | string} target
   * @returns {History}
   */
  /**
   * The messages `around` one or the replies in a `thread`, live; the same object until it is closed.
   * @overload
   * @param {Target | string} target
   * @param {import('./excerpt.js').Part} part
   * @returns {Excerpt}
   */
  /** @param {Target | string} given @param {import('./excerpt.js').Part} [part] @returns {History | Excerpt} */
  history(given, { around, thread } = {}) {
    const target = targetOf(given)
    const key = JSON.stringify([target.conversation ?? [target.to], around, thread])
    let history = this.#histories.get(key)
    if (!history) {
      history =
        around === undefined && thread === undefined
          ? new History(target, this.#device, this.#display)
          : new Excerpt(target, this.#device, this.#display, { around, thread }, () =>
              this.#histories.delete(key),
            )
      this.#histories.set(key, history)
      if (this.status.value.state === 'closed') history.close()
    }
    return history
  }

  /**
   * One message as it is now; without a connection, the stored one if there is one.
   * @param {string} conversation
   * @param {number} seq
   * @returns {Promise<Message | undefined>} `undefined` if it was recalled, has expired or is hidden from the user
   */
  async message(conversation, seq) {
    const kept = this.status.value.state !== 'online' && (await storedOne(this.#device, conversation, seq))
    const message = kept || (await readOne(this.#device, conversation, seq))
    if (!message?.streaming) return message
    const text = await this.#device.once('partial', { conversation, seq }).catch(() => message)
    return { ...message, body: text.body }
  }

  /**
   * A page of the messages whose body or file names have all terms of `text`, newest first. Quotes mark a phrase, and a
   * trailing `*` a prefix. It waits for a connection, but is not repeated after `rate_limited`.
   * @param {string} text
   * @param {import('./search.js').SearchOptions} [options]
   * @returns {Promise<import('./search.js').SearchPage>}
   */
  async search(text, { conversation, sender, from_ms, to_ms, after, limit } = {}) {
    // What this device shows can be found, also at another node than the one that delivered it.
    const applied = this.#device.state.position?.applied
    const query = { text, conversation, sender, from_ms, to_ms, after, limit, applied }
    return searchPage(await this.request('search', query))
  }

  /**
   * Gives a message another `body`, other `data` as a whole, or both. In `{ ...message, body }` and
   * `{ ...message, data }`, only the field that was replaced changes.
   * @param {Place & Pick<Message, 'body' | 'data'>} message
   */
  async edit(message) {
    const { conversation, seq } = message
    let { body, data } = message
    if (data && 'sender' in message) {
      if (handedOut.has(data)) data = undefined
      else if ('streaming' in message || body === (await this.message(conversation, seq))?.body)
        body = undefined
    }
    await this.request('edit', { conversation, seq, body, data, client_id: randomId(this.#device.platform) })
  }

  /** Ends a streaming message for good, with its text so far. @param {Place} message */
  async stop({ conversation, seq }) {
    const client_id = randomId(this.#device.platform)
    await this.request('edit', { conversation, seq, client_id, interrupted: true, final: true })
  }

  /** Takes a message back. @param {Place} message */
  async recall({ conversation, seq }) {
    await this.request('recall', { conversation, seq, client_id: randomId(this.#device.platform) })
  }

  /**
   * Reacts to a message with an emoji or the application's own word, or takes that back.
   * @param {string} conversation
   * @param {number} seq the message's
   * @param {string} reaction
   * @param {boolean} [on]
   */
  async react(conversation, seq, reaction, on = true) {
    await this.request('react', { conversation, seq, reaction, on })
  }

  /** Who reacts to a message, and how. @param {Place} message @returns {Promise<{ user: string, texts: string[] }[]>} */
  reactions({ conversation, seq }) {
    return this.#all('reactions', { conversation, seq })
  }

  /**
   * A page of the members who have read a message, or with `unread` have not.
   * @param {Place} message
   * @param {import('./types.js').ReadersOptions} [options]
   * @returns {Promise<import('./types.js').ReadersPage>}
   */
  readers({ conversation, seq }, { unread, after, limit } = {}) {
    const applied = this.#device.state.position?.applied
    return this.request('readers', { conversation, seq, unread, after, limit, applied })
  }

  /** Pins a message for all members, or no longer. @param {Place} message @param {boolean} [on] */
  async pin({ conversation, seq }, on = true) {
    await this.request('pin', { conversation, seq, on })
  }

  /** The user has read up to this message. @param {Place} message */
  async read({ conversation, seq }) {
    await this.#device
      .ask('read', { conversation, seq })
      .catch((error) => error.code === 'restored' || unlessClosed(error))
  }

  /**
   * Reports a message or a user to the moderators. `text` is what the user saw, in case the message has changed.
   * @param {((Place & { sender?: string, text?: string }) | { user: string }) & { reason?: string }} report
   */
  async report(report) {
    const about =
      'seq' in report
        ? { conversation: report.conversation, seq: report.seq, sender: report.sender, text: report.text }
        : { user: report.user }
    await this.request('report', { ...about, reason: report.reason })
  }

  /**
   * Gives the members' connected devices a `signal` event, or only those of the member `to`. It is never stored, kept
   * for later or repeated: without a connection this fails with `lost`.
   * @param {string} conversation
   * @param {string} type the application's own name for this kind of signal
   * @param {Record<string, string>} [data]
   * @param {{ to?: string }} [options]
   */
  async signal(conversation, type, data, { to } = {}) {
    await this.#device.once('signal', { conversation, type, data, to })
  }

  // People

  /** Makes a group or channel. @param {NewConversation} wish @returns {Promise<string>} its id */
  async createConversation({ kind = 'group', picture, ...wish }) {
    const { conversation } = await this.request('create_conversation', {
      kind,
      ...wish,
      picture: pictureText(picture),
      client_id: randomId(this.#device.platform),
    })
    return conversation
  }

  /** The same as `createConversation`. @param {NewConversation} wish */
  create(wish) {
    return this.createConversation(wish)
  }

  /** Joins a group or channel whose `terms.join` is `anyone`. @param {string} conversation */
  async join(conversation) {
    await this.request('join', { conversation })
  }

  /**
   * Changes what a group or channel shows, and its terms. What is not named stays, and an empty text takes away what was there.
   * @param {string} conversation
   * @param {{ version?: number, name?: string, picture?: string | FileRef, data?: Record<string, string>, terms?: Terms }} change with
   *   `version`, only if it still has that one; `picture` may be an uploaded file
   * @returns {Promise<{ version: number, done: boolean }>} the version now, and whether it was changed
   */
  async changeConversation(conversation, change) {
    const { version, done } = await this.request('change_conversation', {
      ...change,
      picture: pictureText(change.picture),
      conversation,
    })
    return { version, done }
  }

  /** One conversation as it is now, and for who runs it whom it has banned. @param {string} id @returns {Promise<Conversation & { banned: string[] }>} */
  async conversation(id) {
    const { conversation: told, banned = [] } = await this.request('conversation', { conversation: id })
    const { reads = {}, typing = [] } = this.#device.state.conversations.get(id) ?? {}
    const row = lastPlaced(readBy(conversation(told, this.user), reads))
    return { ...this.#display.conversation(row), typing, banned }
  }

  /** How many messages the user has not read, in all conversations. @returns {Promise<number>} */
  async unread() {
    return (await this.request('unread')).unread
  }

  /**
   * Where the user wants a conversation, on all devices: at the top of the list, out of it until the next message, or marked as
   * unread. What was said up to the message `cleared_to` is gone for this user alone. What is not named stays.
   * @param {string} conversation
   * @param {{ pinned?: boolean, hidden?: boolean, unread?: boolean, cleared_to?: number }} wish
   */
  async arrange(conversation, wish) {
    await this.request('arrange', { ...wish, conversation })
  }

  /** Who belongs to a conversation, and how far each has read. @param {string} conversation @returns {Promise<Member[]>} */
  members(conversation) {
    return this.#device.ask('members', conversation)
  }

  /** @param {string} conversation @param {string[]} members */
  async addMembers(conversation, members) {
    await this.request('add_members', { conversation, members })
  }

  /** @param {string} conversation @param {string[]} members */
  async removeMembers(conversation, members) {
    await this.request('remove_members', { conversation, members })
  }

  /** @param {string} conversation */
  async leave(conversation) {
    await this.request('leave', { conversation })
  }

  /** Changes how long a conversation keeps its messages, those that are there too. @param {string} conversation @param {Retention} retention */
  async setRetention(conversation, retention) {
    await this.request('set_retention', { conversation, retention })
  }

  /** Gives a member other rights; a new owner takes the place of the old one. @param {string} conversation @param {string} user @param {Member['role']} role */
  async setRole(conversation, user, role) {
    await this.request('set_role', { conversation, user, role })
  }

  /** Keeps a member from writing, until a time or until it is taken back. @param {string} conversation @param {string} user @param {{ until_ms?: number, on?: boolean }} [how] */
  async mute(conversation, user, { until_ms, on = true } = {}) {
    await this.request('mute', { conversation, user, until_ms, on })
  }

  /** Removes a user for good, or lets them be added again. @param {string} conversation @param {string} user @param {boolean} [on] */
  async ban(conversation, user, on = true) {
    await this.request('ban', { conversation, user, on })
  }

  /** Replaces all that the user shows of itself; `picture` may be an uploaded file. @param {Omit<Profile, 'picture'> & { picture?: string | FileRef }} profile */
  async setProfile(profile) {
    await this.request('set_profile', { ...profile, picture: pictureText(profile.picture) })
  }

  /** What users show of themselves; those who show nothing are left out. @param {string[]} users @returns {Promise<Record<string, Profile>>} */
  async profiles(users) {
    /** @type {[string, Profile][]} */
    const found = []
    await inBatches(users, async (batch) =>
      found.push(...Object.entries(await this.request('profiles', { users: batch }))),
    )
    return Object.fromEntries(found)
  }

  /** What a user shows of itself, live; empty until a node has answered. @param {string} user @returns {Live<Profile>} */
  profile(user) {
    return this.#display.profile(user)
  }

  /**
   * Changes what another user is to this one. What is not named stays.
   * @param {string} user
   * @param {{ contact?: boolean, text?: string, remark?: string, blocked?: boolean }} change `contact` asks to be contacts or says
   *   yes, or with `false` ends it; `text` goes with the question
   */
  async setRelation(user, change) {
    await this.request('set_relation', { ...change, user })
  }

  /** What all others are to this user. @returns {Promise<Relation[]>} */
  relations() {
    return this.#all('relations')
  }

  /** Says that the user types. Call it at each key: it is passed on every few seconds. @param {string} conversation */
  typing(conversation) {
    if (this.#typists.has(conversation) || this.status.value.state !== 'online') return
    this.#typists.set(
      conversation,
      setTimeout(() => this.#typists.delete(conversation), TYPING_MS / 2),
    )
    this.request('typing', { conversation }).catch(() => {})
  }

  /**
   * Says how this device is notified while it is away: what its push service calls the application here; `null` for not
   * at all. `service` is your back end's own name for that service.
   * @param {string | null} token
   * @param {string} [service]
   */
  async setPush(token, service) {
    await this.request('set_push', { token, service })
  }

  /**
   * Subscribes this browser to a Web Push sender. Call it from a click, since it asks for permission; and again at each
   * start once that is granted, since browsers replace subscriptions.
   * @param {string} sender its name in `roost push set`
   * @param {import('./push.js').PushOptions} [options]
   */
  async subscribePush(sender, options = {}) {
    await this.setPush(await subscribe(this.#device, this.files.http, sender, options), sender)
  }

  /** Ends this browser's Web Push subscription at once, and resolves when the cluster has removed it too. */
  async unsubscribePush() {
    await Promise.all([unsubscribe(this.#device), this.setPush(null)])
  }

  /**
   * Turns the notifications of a conversation off or on, for all devices of the user.
   * @param {string} conversation
   * @param {boolean} on
   * @param {{ mentions?: boolean }} [except] while they are off, `mentions` lets those through that mention the user
   */
  async setNotifications(conversation, on, { mentions } = {}) {
    await this.request('set_notifications', { conversation, on, mentions })
  }

  /** Has `online` tell of these users too. @param {string[]} users */
  async watch(users) {
    await this.#presence.watch([...new Set(users)]).catch(unlessClosed)
  }

  // The client

  /**
   * Calls `listener` for each event from now on, until the function that it returns is called.
   * @template {keyof Events} Name
   * @param {Name} name
   * @param {(event: Events[Name]) => void} listener
   * @returns {() => void}
   */
  on(name, listener) {
    const listeners = this.#listeners.get(name) ?? new Set()
    this.#listeners.set(name, listeners.add(listener))
    return () => void listeners.delete(listener)
  }

  /**
   * Any operation of the protocol; its answer comes when a node gave one.
   * @param {string} operation
   * @param {object} [fields]
   * @returns {Promise<any>}
   */
  request(operation, fields = {}) {
    return this.#device.request(operation, fields)
  }

  /** Ends this client. What waits in the outbox is sent by another tab, or next time. */
  close() {
    return this.#device.close()
  }

  /**
   * Ends the client in all tabs, and removes everything that this device keeps of the user; its push token too, if a node answers.
   * @param {{ clear?: (store: import('./types.js').Store) => Promise<void> }} [options] `clear` replaces the store's own
   */
  async logout(options) {
    const wait = this.status.value.error ? LOGOUT_OFFLINE_MS : LOGOUT_MS
    /** @type {ReturnType<typeof setTimeout> | undefined} */
    let timer
    const late = new Promise((resolve) => (timer = setTimeout(resolve, wait)))
    this.#device.ask('wake').catch(() => {})
    const steps = [this.setPush(null), unsubscribe(this.#device)]
    await Promise.race([Promise.all(steps.map((step) => step.catch(() => {}))), late])
    clearTimeout(timer)
    return this.#device.logout(options?.clear)
  }

  // Inside

  /** All pages of a list. @param {'reactions' | 'relations'} name @param {object} [fields] @returns {Promise<any[]>} */
  async #all(name, fields) {
    const all = []
    for (let after; ; ) {
      const page = await this.request(name, { ...fields, after, limit: 500 })
      all.push(...page[name])
      if (!page.more) return all
      after = page.next
    }
  }

  /** @param {Changes} changes */
  #changed(changes) {
    const { state } = this.#device
    const { reset, conversations = [], gone = [], outbox = [], settled = [] } = changes
    const answered = settled.flatMap((place) => state.outbox.get(place) ?? [])
    state.merge(changes)
    this.#display.texts.changed(changes)
    if (reset || conversations.length || gone.length || outbox.length || settled.length) this.#showList()
    for (const history of this.#histories.values()) history.changed(changes)
    for (const entry of outbox) {
      if (entry.error)
        this.#settle(entry, new RoostError(entry.error, entry.error_message ?? 'the message was not taken'))
      else if (entry.seq) this.#settle(entry, stored(entry))
    }
    for (const entry of answered) {
      const item = changes.items?.find(({ message }) => message?.client_id === entry.client_id)
      this.#settle(
        entry,
        item?.message ? { ...item.message, conversation: item.conversation ?? '' } : stored(entry),
      )
    }
    for (const item of changes.items ?? []) this.#emit(item)
  }

  #showList() {
    const list = this.#display.list(this.#device.state.list())
    if (!same(list, this.conversations.value)) this.conversations.set(list)
  }

  /** Tells who waits for a message how it went. @param {{ client_id?: string }} sent @param {Message | Error} outcome */
  #settle({ client_id }, outcome) {
    const waiting = this.#sends.get(client_id)
    this.#sends.delete(client_id)
    if (outcome instanceof Error) waiting?.reject(outcome)
    else waiting?.resolve(outcome)
  }

  /** @param {import('./types.js').Item} item */
  #emit({ kind, conversation, message, read, reaction, relation, user, change }) {
    if (kind === 'message' && message?.sender === this.user) return
    const about = message ?? read ?? reaction ?? (user && { user, change })
    this.#tell(kind, relation ?? { conversation, ...about })
  }

  /** @param {string} name @param {object} event */
  #tell(name, event) {
    for (const listener of [...(this.#listeners.get(name) ?? [])]) tell(listener, event)
  }

  /** @param {{ status?: Status, typing?: Events['typing'], signal?: Events['signal'], damaged?: Events['damaged'], presence?: import('./presence.js').Change }} notice */
  #noticed(notice) {
    const { status, typing, signal, damaged } = notice
    this.#display.noticed(notice)
    this.#presence.noticed(notice)
    if (signal) this.#tell('signal', signal)
    if (damaged) this.#tell('damaged', damaged)
    if (status) {
      this.status.set(status)
      if (status.state === 'closed') this.#end(status.error)
    }
    if (typing) {
      this.#emit({ seq: 0, kind: 'typing', ...typing })
      this.#types(typing.conversation, typing.user)
    }
  }

  /** Nothing is left to wait for. @param {Status['error']} error */
  #end({ code = 'closed', message = '' } = { message: '' }) {
    for (const client_id of this.#sends.keys()) this.#settle({ client_id }, new RoostError(code, message))
    for (const timer of this.#typists.values()) clearTimeout(timer)
    if (code === 'logged_out') {
      this.#isLoggedOut = true
      this.#changed({ reset: true, settled: [...this.#device.state.outbox.keys()] })
      this.#display.forget()
      this.online.set({})
    }
    for (const history of this.#histories.values()) history.close()
  }

  /** Somebody types, until some seconds pass or the message is there. @param {string} conversation @param {string} user */
  #types(conversation, user) {
    const show = (/** @type {(typing: string[]) => string[]} */ change) => {
      const row = this.#device.state.conversations.get(conversation)
      if (row) this.#changed({ conversations: [{ ...row, typing: change(row.typing) }] })
    }
    const key = `${conversation} ${user}`
    clearTimeout(this.#typists.get(key))
    this.#typists.set(
      key,
      setTimeout(() => show((typing) => typing.filter((typist) => typist !== user)), TYPING_MS),
    )
    show((typing) => [...new Set([...typing, user])])
  }
}
