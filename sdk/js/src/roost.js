// The client's public interface: one object for each tab or program.

import { amended } from './amend.js'
import { changesWithFileRefs, handedOut, pendingFile, pictureText, rowWithFileRefs } from './attachments.js'
import { within } from './backoff.js'
import { ConversationList } from './conversation-list.js'
import { Device } from './device.js'
import { Display } from './display.js'
import { current, draftKey, fromStored, targetOfKey, toStored } from './drafts.js'
import { Edits, isConflict, keepsText } from './edits.js'
import { RoostError } from './errors.js'
import { Excerpt, fetchMessage, storedMessage } from './excerpt.js'
import { Files } from './files.js'
import { History } from './history.js'
import { conversation, readBy } from './items.js'
import { Derived, Live, tell } from './live.js'
import { isLocal, isUploaded } from './local-files.js'
import { VERSION } from './log.js'
import { Presence } from './presence.js'
import { subscribe, unsubscribe } from './push.js'
import { randomId } from './random.js'
import { firstData, forwarded, REGENERATE } from './reply.js'
import { searchPage } from './search.js'
import { isUnrelayed } from './site.js'
import { badgeKey } from './state.js'
import { Stream } from './stream.js'
import { deviceChannel } from './stream-device.js'
import { inBatches } from './watches.js'

/**
 * @typedef {import('./types.js').Changes} Changes
 * @typedef {import('./types.js').Conversation} Conversation
 * @typedef {import('./types.js').FileRef} FileRef
 * @typedef {import('./types.js').Member} Member
 * @typedef {import('./types.js').Message} Message
 * @typedef {import('./types.js').Profile} Profile
 * @typedef {import('./types.js').Relation} Relation
 * @typedef {import('./types.js').Site} Site
 * @typedef {import('./types.js').Store} Store
 * @typedef {import('./types.js').Status} Status
 * @typedef {import('./types.js').Terms} Terms
 * @typedef {import('./types.js').Retention} Retention
 * @typedef {{ conversation: string, to?: undefined } | { to: string, conversation?: undefined }} Target
 *   a conversation, or the direct one with a user
 * @typedef {{ conversation: string, seq: number }} Place a message, or anything that names one
 * @typedef {import('./types.js').Optional<Pick<Message, 'content_type' | 'reply_to' | 'thread' | 'mentions' | 'mention_all' | 'data' | 'silent'> & { ttl_ms?: number, keep_unread?: boolean, files?: (FileRef | string)[] }>} SendOptions
 * @typedef {Pick<Message, 'body' | 'body_base64'> & Omit<SendOptions, 'files'> & { files?: (FileRef | string | import('./types.js').NewFile)[] | undefined }} NewMessage
 * @typedef {{ onAccepted?: () => void }} WriteOptions `onAccepted` is called once the write is stored, in the outbox or else by a node
 * @typedef {{ label?: string | undefined }} Filter only the conversations to which the backend gave this label
 * @typedef {Filter & { muted?: boolean | undefined }} BadgeFilter `muted: false` leaves out the conversations whose notifications are off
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
 * @property {number} [storageLimit] the size of the cached messages, in bytes
 * @property {number} [mediaLimit] the size of the files that `files.cached` keeps, in bytes; 64 MiB by default
 * @property {boolean} [backgroundWhenHidden] while all tabs are hidden, the user is not shown as online, and is notified
 * @property {number} [maxBacklog] a device that is more items behind shows the newest messages first; 1,000 by default
 * @property {string} [name] tells clusters apart that are used from one web origin
 * @property {typeof WebSocket} [WebSocket]
 * @property {(url: string, init: RequestInit) => Promise<Response>} [fetch] for files
 * @property {Partial<import('./platform.js').Platform>} [platform] used in place of the browser's globals
 */

/**
 * @typedef {object} Events
 * @property {Message} message somebody else wrote
 * @property {Message} edit
 * @property {Place & { sender: string, at_ms: number, refused?: boolean }} recall with `refused`, by a site whose hub has refused it
 * @property {Place & { user: string }} read
 * @property {Place & { user: string, text: string, on: boolean, count: number }} reaction somebody reacts to a
 *   message, or no longer does; `count` do so now
 * @property {{ conversation: string, user: string, change: 'joined' | 'left' | 'removed' }} member
 * @property {{ conversation: string }} conversation its details or roles have changed
 * @property {Relation} relation the relation to another user has changed
 * @property {{ conversation: string, user: string }} typing
 * @property {import('./types.js').Signal} signal
 * @property {object} restored the cluster was restored from a backup, so a `seq` from before may name another message
 * @property {import('./types.js').Damage} damaged a phone's storage was damaged, and is filled again from the cluster
 */

/** The events that come from the queue. */
const ITEM_EVENTS = ['message', 'edit', 'recall', 'read', 'reaction', 'member', 'conversation', 'relation']

/** How long a typing indicator lasts, in milliseconds. */
const TYPING_MS = 5_000

/** How long a logout waits for the cluster, and how long if no answer is likely or needed. */
const [LOGOUT_MS, LOGOUT_OFFLINE_MS] = [5_000, 1_000]

/** Ignores `closed` in calls that are rarely awaited. @param {RoostError} error */
const unlessClosed = (error) => {
  if (error.code !== 'closed') throw error
}

/** A message that left the outbox, without what only that needs. @param {import('./types.js').Outgoing} entry @returns {Message} */
function stored(entry) {
  const { place, to, conversation_name, ttl_ms, restores, durable, uploaded, reuploaded, ...message } = entry
  return message
}

/** @param {Target | string} target a conversation's id stands for it @returns {Target} */
const targetOf = (target) =>
  typeof target === 'string'
    ? { conversation: target }
    : /** @type {Target} */ ({ conversation: target.conversation, to: target.to })

/** A user's connection to a Roost cluster, and this device's stored state. */
export class Roost {
  /** Whether a node serves this device now, which one, and what went wrong last. @type {Live<Status>} */
  status = new Live(/** @type {Status} */ ({ state: 'connecting', durable: true }))
  /** The site's name and progress, once a node has said that this cluster is one. @type {Live<Site | undefined>} */
  site = new Live(/** @type {Site | undefined} */ (undefined))

  #outbox = new Derived(/** @type {import('./types.js').Outgoing[]} */ ([]), () => [
    ...this.#device.state.outbox.values(),
  ])
  /** The writes that wait or have failed, in order. @type {Live<import('./types.js').Outgoing[]>} */
  outbox = this.#outbox
  /** The uploaded part of the outbox's local files, from 0 to 1, by file ID. @type {Live<Record<string, number>>} */
  uploads = new Live({})

  #device
  #display
  #edits
  #list
  #presence
  #isLoggedOut = false
  /** @type {Map<string, History | Excerpt>} */
  #histories = new Map()
  /** Sends that nobody has answered yet, by `client_id`. @type {Map<string | undefined, { resolve: (message: Message) => void, reject: (error: Error) => void, accept?: () => void }>} */
  #sends = new Map()
  /** The ranges of the items that events were emitted for from memory. The queue may bring those again. */
  #emitted = { items: [Infinity, 0], replayed: [Infinity, 0] }
  /** @type {Map<string, Set<(event: any) => void>>} */
  #listeners = new Map()
  /** Listeners that do without skipped items. @type {Map<string, Set<(event: any) => void>>} */
  #liveListeners = new Map()
  /** @type {Map<string, ReturnType<typeof setTimeout>>} */
  #typists = new Map()

  /** @param {Options} options */
  constructor(options) {
    this.#device = new Device(options, {
      changed: (changes) => this.#isLoggedOut || this.#changed(changesWithFileRefs(changes)),
      noticed: (notice) => this.#isLoggedOut || this.#noticed(notice),
    })
    const listed = () => this.conversations.value
    this.#display = new Display(this.#device, listed, (conversation) => {
      this.#list.refresh(conversation ? [conversation] : undefined)
      for (const history of this.#histories.values())
        if (conversation && this.#device.state.lane(history.target) === conversation) history.refresh()
    })
    this.#edits = new Edits(this.#device)
    this.#list = new ConversationList(this.#device.state, this.#display)
    /** The user's conversations, by newest activity. @type {Live<Conversation[]>} */
    this.conversations = this.#list.all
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
   * `thread` is the `seq` of the message in whose thread it is a reply. Earlier messages stay unread: call `read`.
   * `files` are local ones, which the outbox copies and uploads; uploaded ones; or those of other messages, to forward.
   * @param {Target & NewMessage} message
   * @param {WriteOptions} [options]
   * @returns {Promise<Message>} resolves when the cluster has stored it, rejects if it or the outbox refuses
   */
  send(message, options) {
    return this.#send(message, options)
  }

  /**
   * Sends a message whose text members see grow. If `pieces` throws or passes 64 KiB, the message is marked as
   * interrupted. If the message is recalled or stopped, `pieces` is closed.
   * @param {Target | string} target
   * @param {import('./stream.js').Pieces} pieces of its text, and objects that change its `status`, `sources` or `data`
   * @param {SendOptions & { regenerate?: boolean }} [options] `regenerate` lets readers ask for another text
   * @returns {Promise<Message>} resolves when the cluster has stored the whole text; rejects in all other cases
   */
  async stream(target, pieces, options = {}) {
    const stream = new Stream(deviceChannel(this, this.#device), pieces)
    const message = { ...options, ...targetOf(target), body: '', data: firstData(options) }
    return stream.write(this.#send(message, {}, true))
  }

  /**
   * Streams one of the user's messages again, in place. A `stream` that still writes it ends with `forbidden`.
   * @param {Place} message
   * @param {import('./stream.js').Pieces} pieces
   * @returns {Promise<Message>}
   */
  async restream({ conversation, seq }, pieces) {
    const stream = new Stream(deviceChannel(this, this.#device), pieces)
    return stream.write(fetchMessage(this.#device, conversation, seq).then((found) => stream.restart(found)))
  }

  /** Asks a bot to write its reply again. @param {Place} message */
  async regenerate({ conversation, seq }) {
    // Adding a reaction that the user already has would not reach the bot.
    await Promise.all([false, true].map((on) => this.react(conversation, seq, REGENERATE, on)))
  }

  /**
   * Sends a copy of a message. Its files are not uploaded again.
   * @param {Message} message @param {Target | string} target @param {WriteOptions} [options]
   * @returns {Promise<Message>}
   */
  forward({ body, body_base64, content_type, files, data }, target, options) {
    const copy = { body, body_base64, content_type, files, data: forwarded(data) }
    return this.#send({ ...copy, ...targetOf(target) }, options)
  }

  /** @param {Parameters<Roost['send']>[0]} given @param {WriteOptions} [write] @param {true} [streaming] */
  #send({ conversation = '', to, body, body_base64, files, ...options }, write, streaming) {
    const { content_type, ttl_ms, reply_to, thread, keep_unread, mentions, mention_all, data, silent } =
      options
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
      mention_all,
      data,
      silent,
    }
    const all = [...(files ?? [])]
    const local = all.every(isUploaded) ? undefined : all
    // Without a body, a message with files is stored with an empty one.
    const attached = all.length && {
      files: local ? [] : /** @type {FileRef[]} */ (all).map(pendingFile),
      body: body_base64 ? body : (body ?? ''),
    }
    return this.#enqueue({ conversation, ...given, ...attached }, write, local)
  }

  /**
   * @param {Partial<import('./types.js').Outgoing>} fields @param {WriteOptions} [options]
   * @param {unknown[]} [files] if one is local @param {() => Promise<object>} [condition] of an edit
   */
  #enqueue(fields, options, files, condition) {
    // A copy: each repeat must be the same request, even if the caller changes its object.
    const entry = JSON.parse(JSON.stringify({ ...fields, client_id: randomId(this.#device.platform) }))
    /** @type {Promise<Message>} */
    const sent = new Promise((resolve, reject) => this.#sends.set(entry.client_id, { resolve, reject }))
    // A caller that does not wait finds a refused message in the history.
    sent.catch(() => {})
    const accept = () => options?.onAccepted && tell(options.onAccepted, undefined)
    this.#device.intake.enqueue(entry, files, condition).then(
      (isStored) => {
        const waiting = this.#sends.get(entry.client_id)
        if (isStored) accept()
        else if (waiting) waiting.accept = accept
      },
      (error) => this.#settle(entry, error),
    )
    return sent
  }

  /** Whether a message is stored at this site, and has not reached the hub. The answer changes with `site`. @param {Message} message */
  isUnrelayed(message) {
    return isUnrelayed(this.site.value, message)
  }

  /** Removes a refused or waiting entry from the outbox, and cancels its uploads. @param {Message} message */
  async discard({ place }) {
    if (!place) return
    const { files = [], uploaded = [], error } = this.#device.state.outbox.get(place) ?? {}
    await this.#device.discard(place)
    // This frees their quota. Otherwise they are deleted after a day.
    for (const [at, file] of uploaded.entries())
      if (error && isLocal(files[at])) this.files.delete(file).catch(() => {})
  }

  /**
   * A conversation's draft. After a restore it names no message any more.
   * @overload
   * @param {Target} target
   * @returns {Promise<import('./types.js').Draft | undefined>}
   */
  /**
   * What `setDraft` has stored under the application's own key.
   * @overload
   * @param {string} key
   * @returns {Promise<unknown>}
   */
  /** @param {Target | string} key */
  async draft(key) {
    const stored = await (await this.#device.storage()).draft(typeof key === 'string' ? key : draftKey(key))
    if (typeof key === 'string' && !targetOfKey(key)) return stored
    const draft = current(stored, this.#device.state.restores)
    return typeof key === 'string' ? draft : fromStored(draft)
  }

  /**
   * Stores a conversation's draft until logout, and shows it in its row; `undefined` deletes it.
   * @overload
   * @param {Target} target
   * @param {import('./types.js').Draft | undefined} draft
   * @returns {Promise<void>}
   */
  /**
   * Stores any value under the application's own key until logout; `undefined` deletes it.
   * @overload
   * @param {string} key
   * @param {unknown} draft
   * @returns {Promise<void>}
   */
  /** @param {Target | string} target @param {any} draft */
  setDraft(target, draft) {
    const [key, value] = typeof target === 'string' ? [target, draft] : [draftKey(target), toStored(draft)]
    const { state } = this.#device
    return this.#device.setDraft(key, () =>
      value && targetOfKey(key) ? { ...value, restores: state.restores } : value,
    )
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
    const kept =
      this.status.value.state !== 'online' && (await storedMessage(this.#device, conversation, seq))
    const found = kept || (await fetchMessage(this.#device, conversation, seq))
    const message = found && amended(found, this.#device.state.amendments(conversation, found.seq))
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
  async search(text, { conversation, listed, sender, from_ms, to_ms, after, limit } = {}) {
    // What this device shows can be found, also at another node than the one that delivered it.
    const applied = this.#device.state.position?.applied
    const query = { text, conversation, listed, sender, from_ms, to_ms, after, limit, applied }
    return searchPage(await this.request('search', query))
  }

  /**
   * Gives a message another `body`, other `data` as a whole, or both. In `{ ...message, body }` and
   * `{ ...message, data }`, only the field that was replaced changes. If that field has changed since `version`,
   * by default the one that this device has, it fails with `already_exists`, and stays in `outbox` for `overwrite`.
   * @param {Place & Pick<Message, 'body' | 'data' | 'version'>} message
   * @param {Pick<Message, 'mentions' | 'mention_all'>} [options] with `mentions`, both replace the message's
   */
  async edit(message, { mentions, mention_all } = {}) {
    const { conversation, seq } = message
    let { body, data } = message
    if (data && 'sender' in message) {
      if (handedOut.has(data)) data = undefined
      else {
        const seen = (await this.#edits.seen(message)) ?? (await this.message(conversation, seq))
        if ('streaming' in message || body === seen?.body) body = undefined
      }
    }
    await this.#edit({ ...message }, { seq, body, data, mentions, mention_all })
  }

  /** Repeats an edit that failed with `already_exists`, for the message as it is now. @param {import('./types.js').Outgoing} entry */
  async overwrite(entry) {
    const { conversation, fields: { seq = 0, version, follows, ...fields } = {} } = entry
    if (!isConflict(entry)) throw new TypeError('`overwrite` takes an edit that failed with `already_exists`')
    const current = (await this.message(conversation, seq)) ?? { conversation, seq }
    await this.#edit(current, { seq, ...fields }, { onAccepted: () => this.discard(entry).catch(() => {}) })
  }

  /** @param {Place & Partial<Message>} seen @param {import('./types.js').Outgoing['fields']} fields @param {WriteOptions} [options] */
  #edit(seen, fields, options) {
    const condition = () => this.#edits.condition(seen)
    return this.#enqueue(
      { conversation: seen.conversation, operation: 'edit', fields },
      options,
      undefined,
      condition,
    )
  }

  /** Ends a streaming message for good, with its text so far. @param {Place} message */
  async stop({ conversation, seq }) {
    const client_id = randomId(this.#device.platform)
    await this.request('edit', { conversation, seq, client_id, interrupted: true, final: true })
  }

  /** Recalls a message, through the outbox. @param {Place} message */
  async recall({ conversation, seq }) {
    await this.#enqueue({ conversation, operation: 'recall', fields: { seq } })
  }

  /**
   * Reacts to a message with an emoji or the application's own word, or takes that back.
   * @param {string} conversation
   * @param {number} seq the message's
   * @param {string} reaction
   * @param {boolean} [on]
   */
  async react(conversation, seq, reaction, on = true) {
    await this.#enqueue({ conversation, operation: 'react', fields: { seq, reaction, on } })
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

  /** Pins or unpins a message for all members, through the outbox. @param {Place} message @param {boolean} [on] */
  async pin({ conversation, seq }, on = true) {
    await this.#enqueue({ conversation, operation: 'pin', fields: { seq, on } })
  }

  /** Marks a message's conversation as unread, as `arrange` does, but through the outbox. @param {Place} message */
  async markUnread({ conversation, seq }) {
    await this.#enqueue({ conversation, operation: 'mark_unread', fields: { seq } })
  }

  /**
   * The user has read up to this message.
   * @param {Place} message @param {{ lazy?: boolean }} [options] `lazy` lets the cluster take a second
   */
  async read({ conversation, seq }, { lazy } = {}) {
    await this.#device
      .ask('read', { conversation, seq, lazy })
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

  /** An alias of `createConversation`. @param {NewConversation} wish */
  create(wish) {
    return this.createConversation(wish)
  }

  /** Joins a group or channel whose `terms.join` is `anyone`, through the outbox. @param {string} conversation */
  async join(conversation) {
    await this.#enqueue({ conversation, operation: 'join' })
  }

  /**
   * A page of the listed conversations, by name.
   * @param {import('./types.js').BrowseOptions} [options]
   * @returns {Promise<{ conversations: import('./types.js').Listing[], more: boolean, next?: string }>}
   */
  browse({ text, conversation, archived, after, limit } = {}) {
    return this.request('browse', { text, conversation, archived, after, limit })
  }

  /**
   * Lets `history` show a listed conversation before the user joins it. Later messages show after the next call.
   * @param {string} id
   * @returns {Promise<import('./types.js').Listing | undefined>} `undefined` if it is not listed for this user
   */
  async preview(id) {
    const [listing] = (await this.browse({ conversation: id })).conversations
    const { previews, conversations } = this.#device.state
    const none = { role: 'member', may: [], tail: 0, read: 0, unread: 0, preview: true }
    if (!listing || conversations.has(id)) previews.delete(id)
    else previews.set(id, conversation({ ...listing, ...none }, this.user))
    for (const history of this.#histories.values())
      if (history.target.conversation === id) history.changed({})
    return listing
  }

  /**
   * Changes a group's or channel's details and permissions. Omitted fields stay, and an empty string removes a value.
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

  /** A conversation's current state, with the banned users for its owner and admins. @param {string} id @returns {Promise<Conversation & { banned: string[] }>} */
  async conversation(id) {
    const { conversation: told, banned = [] } = await this.request('conversation', { conversation: id })
    const { reads = {}, typing = [] } = this.#device.state.conversations.get(id) ?? {}
    const row = rowWithFileRefs(readBy(conversation(told, this.user), reads))
    return { ...this.#display.conversation(row), typing, banned }
  }

  /**
   * The first conversations, live; the same object until it is closed.
   * @overload
   * @param {Filter & { length: number }} window
   * @returns {import('./conversation-list.js').ListWindow}
   */
  /**
   * `conversations` with one label, live.
   * @overload
   * @param {Filter} [filter]
   * @returns {Live<Conversation[]>}
   */
  /** @param {Filter & { length?: number }} [filter] */
  list({ label = '', length } = {}) {
    return label || length !== undefined ? this.#list.window(label, length ?? Infinity) : this.conversations
  }

  /**
   * How many messages the list shows as unread, live. A conversation that is marked as unread counts at least one.
   * @param {BadgeFilter} [filter] @returns {Live<number>}
   */
  badge({ label = '', muted = true } = {}) {
    return this.#list.total(badgeKey(label, muted))
  }

  /** Asks a node for the value of `badge`. @param {BadgeFilter} [filter] @returns {Promise<number>} */
  async unread({ label, muted } = {}) {
    return (await this.request('unread', { label: label || undefined, muted })).unread
  }

  /**
   * Pins a conversation, hides it until the next message, or marks it as unread, on all of the user's devices.
   * `cleared_to` hides the messages up to that `seq` from this user. Omitted fields stay.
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

  /** Leaves a group or channel, after the writes that wait for it. @param {string} conversation */
  async leave(conversation) {
    await this.#enqueue({ conversation, operation: 'leave' })
  }

  /**
   * Changes how long a conversation keeps its messages, also the stored ones. In a direct conversation, a shorter time
   * covers only later messages, and shows as `new_ttl_ms`.
   * @param {string} conversation @param {Retention} retention
   */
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

  /** Replaces the user's profile; `picture` may be an uploaded file. @param {Omit<Profile, 'picture'> & { picture?: string | FileRef }} profile */
  async setProfile({ kind: _, ...profile }) {
    await this.request('set_profile', { ...profile, picture: pictureText(profile.picture) })
  }

  /** Fetches users' profiles, omitting those who have none. @param {string[]} users @returns {Promise<Record<string, Profile>>} */
  async profiles(users) {
    /** @type {[string, Profile][]} */
    const found = []
    await inBatches(users, async (batch) =>
      found.push(...Object.entries(await this.request('profiles', { users: batch }))),
    )
    return Object.fromEntries(found)
  }

  /** A user's profile, live. Until a node has answered, it has the stored name and picture, if any. @param {string} user @returns {Live<Profile>} */
  profile(user) {
    return this.#display.profile(user)
  }

  /**
   * Changes the relation to another user: contact, remark or block. Omitted fields stay.
   * @param {string} user
   * @param {{ contact?: boolean, text?: string, remark?: string, blocked?: boolean }} change `contact` asks to be contacts or says
   *   yes, or with `false` ends it; `text` goes with the question
   */
  async setRelation(user, change) {
    await this.request('set_relation', { ...change, user })
  }

  /** The user's contacts, remarks and blocks. @returns {Promise<Relation[]>} */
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
   * Registers this device's push token, or removes it with `null`. `service` names the sender that delivers to it.
   * @param {string | null} token
   * @param {string} [service]
   */
  async setPush(token, service) {
    // The previous user's device may still have this token.
    if (token)
      this.#device.ready.then(
        () => this.#device.logouts.flush(),
        () => {},
      )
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
   * Turns the notifications of a conversation off or on, for all devices of the user, through the outbox.
   * @param {string} conversation
   * @param {boolean} on
   * @param {{ mentions?: boolean }} [except] while they are off, `mentions` lets those through that mention the user
   */
  async setNotifications(conversation, on, { mentions } = {}) {
    await this.#enqueue({
      conversation,
      operation: 'set_notifications',
      fields: { on, mentions_only: mentions },
    })
  }

  /** Whether a message is to notify the user now, by the rule that push notifications follow. @param {Place} message @returns {Promise<boolean>} */
  async notification({ conversation, seq }) {
    return (await this.request('notification', { conversation, seq })).notify
  }

  /** The hours in which the user is not notified, if any. @returns {Promise<import('./types.js').QuietHours | undefined>} */
  async quietHours() {
    const { from_minute, to_minute, time_zone } = await this.request('quiet_hours')
    return time_zone ? { from_minute, to_minute, time_zone } : undefined
  }

  /** Sets those hours for all devices of the user, or removes them. @param {import('./types.js').QuietHours} [hours] */
  async setQuietHours(hours) {
    await this.request('set_quiet_hours', { ...hours })
  }

  /** Watches these users' presence in `online`. @param {string[]} users */
  async watch(users) {
    await this.#presence.watch([...new Set(users)]).catch(unlessClosed)
  }

  // The client

  /**
   * Calls `listener` for each event from now on, until the function that it returns is called.
   * @template {keyof Events} Name
   * @param {Name} name
   * @param {(event: Events[Name]) => void} listener
   * @param {{ onSkip?: () => void }} [options] with `onSkip`, a device that is far behind calls that instead of
   *   downloading the items that it skipped
   * @returns {() => void}
   */
  on(name, listener, { onSkip } = {}) {
    /** @param {string} name @param {(event: any) => void} listener */
    const add = (name, listener) => {
      const all = onSkip ? this.#liveListeners : this.#listeners
      const listeners = all.get(name) ?? new Set()
      all.set(name, listeners.add(listener))
      return () => listeners.delete(listener)
    }
    const stops = [add(name, listener), onSkip && add('skip', () => onSkip())]
    this.#reportListeners()
    return () => {
      for (const stop of stops) stop?.()
    }
  }

  /**
   * Catches up and sends the outbox, as a push handler or a background task needs. It fails with `timeout` at its
   * time limit, and keeps its progress.
   * @param {{ timeout_ms?: number }} [options]
   */
  async sync({ timeout_ms = 25_000 } = {}) {
    const outcome = await within(
      Math.min(timeout_ms, 2 ** 30),
      this.#device.sync(timeout_ms).catch((error) => error),
    )
    if (outcome !== true)
      throw outcome || new RoostError('timeout', 'sync reached its timeout', { retry: true })
  }

  /** Connects at once, or checks the connection. Call it when the network changes, where the platform does not report that. */
  reconnect() {
    this.#device.reconnect()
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

  /** Recent events for a bug report: states, operations and error codes, but no content and no token. */
  debugLog() {
    return `roost-im ${VERSION}\n${this.#device.log.text()}`
  }

  /** Ends this client. What waits in the outbox is sent by another tab, or next time. */
  close() {
    return this.#device.close()
  }

  /**
   * Ends the client in all tabs, and deletes the user's stored data. The cluster removes the device and its push token;
   * without a network that happens later, also through another user's client. If the page leaves first, the next
   * start finishes it.
   * @param {{ clear?: (store: import('./types.js').Store) => Promise<void> }} [options] `clear` replaces the store's own
   */
  async logout(options) {
    const wait = this.status.value.error ? LOGOUT_OFFLINE_MS : LOGOUT_MS
    const device = this.#device
    const farewell = async () => {
      const hasKey = device.state.position?.logout_key
      if (!hasKey) device.reconnect()
      // A node may have given no key, and a proxy may not forward it.
      const steps = [unsubscribe(device), ...(hasKey && !device.isOnline ? [] : [this.setPush(null)])]
      await within(hasKey ? LOGOUT_OFFLINE_MS : wait, Promise.all(steps.map((step) => step.catch(() => {}))))
    }
    return device.logout(wait, farewell, options?.clear)
  }

  // Inside

  /** Asks the leading tab to replay skipped items, if this tab listens to them. */
  #reportListeners() {
    if (ITEM_EVENTS.some((name) => this.#listeners.get(name)?.size))
      this.#device.ask('listen').catch(() => {})
  }

  /** All pages of a list. @param {'reactions' | 'relations'} name @param {object} [fields] @returns {Promise<any[]>} */
  async #all(name, fields) {
    const all = []
    for (let after; ;) {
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
    // An entry that moves from memory into a store that opened late gets another place.
    const places = new Map(outbox.map(({ client_id, place }) => [client_id, place]))
    const isMoved = (/** @type {Message} */ { client_id, place }) =>
      (places.get(client_id) ?? place) !== place
    const answered = settled
      .flatMap((place) => state.outbox.get(place) ?? [])
      .filter((entry) => !isMoved(entry))
    const before = state.position && state.restores
    state.merge(changes)
    const isRestored = before !== undefined && state.restores > before
    this.#edits.changed(outbox)
    this.#display.restore(conversations)
    this.#display.texts.changed(changes)
    const drafted = (changes.drafts ?? []).flatMap(([key]) => state.find(targetOfKey(key) ?? {})?.id ?? [])
    this.#list.refresh(reset ? undefined : [...conversations.map(({ id }) => id), ...gone, ...drafted])
    if (isRestored) {
      this.#emitted = { items: [Infinity, 0], replayed: [Infinity, 0] }
      this.#tell('restored', {})
    }
    for (const history of this.#histories.values()) history.changed(changes)
    for (const entry of outbox) {
      // Its caller gets the error. Without one, as after a restart, it stays in the outbox, as some edits always do.
      if (entry.error && entry.operation && !keepsText(entry) && this.#sends.has(entry.client_id)) {
        state.merge({ settled: [entry.place] })
        this.#device.discard(entry.place, entry).catch(() => {})
        this.#list.refresh([])
      }
      if (entry.error)
        this.#settle(
          entry,
          new RoostError(entry.error, entry.error_message ?? 'the message was not taken', {
            reason: entry.error_reason,
          }),
        )
      else if (entry.seq) this.#settle(entry, stored(entry))
      else if (entry.durable !== false) this.#accept(entry)
    }
    // Reversed, so that a message's first item counts, and not a later edit.
    const items = answered.length ? [...(changes.items ?? [])].reverse() : []
    const itemOf = new Map(items.map((item) => [item.message?.client_id, item]))
    for (const entry of answered) {
      const item = itemOf.get(entry.client_id)
      this.#settle(
        entry,
        item?.message ? { ...item.message, conversation: item.conversation ?? '' } : stored(entry),
      )
    }
    if (outbox.length || settled.length) this.#outbox.invalidate()
    if (settled.length && Object.keys(this.uploads.value).length) this.#showUploads()
    if (reset) this.#tell('skip', {})
    // During a replay, new items reach its listeners through it, so that they stay in order.
    const audience = state.position?.replay === undefined ? undefined : [this.#liveListeners]
    for (const item of this.#unheard(changes, 'items')) this.#emit(item, audience)
    for (const item of this.#unheard(changes, 'replayed')) this.#emit(item, [this.#listeners])
  }

  /** @param {Changes} changes @param {'items' | 'replayed'} list */
  #unheard(changes, list) {
    const [from, to] = this.#emitted[list]
    const items = (changes[list] ?? []).filter(({ seq }) => seq < from || seq > to)
    const last = items[items.length - 1]?.seq
    if (last && changes.durable === false)
      this.#emitted[list] = [Math.min(from, items[0].seq), Math.max(to, last)]
    else if (last > to) this.#emitted[list] = [Infinity, 0]
    return items
  }

  /** @param {Record<string, number>} [progress] */
  #showUploads(progress) {
    const ids = this.#device.state.fileIds()
    const all = Object.entries({ ...this.uploads.value, ...progress })
    this.uploads.set(Object.fromEntries(all.filter(([id]) => ids.has(id))))
  }

  /** An entry that was only in memory is stored now. @param {{ client_id?: string }} entry */
  #accept({ client_id }) {
    const waiting = this.#sends.get(client_id)
    const accept = waiting?.accept
    if (waiting) waiting.accept = undefined
    accept?.()
  }

  /** Settles the promise of an outbox entry. @param {{ client_id?: string }} sent @param {Message | Error} outcome */
  #settle({ client_id }, outcome) {
    if (!(outcome instanceof Error)) this.#accept({ client_id })
    const waiting = this.#sends.get(client_id)
    this.#sends.delete(client_id)
    if (outcome instanceof Error) waiting?.reject(outcome)
    else waiting?.resolve(outcome)
  }

  /** @param {import('./types.js').Item} item @param {Map<string, Set<(event: any) => void>>[]} [audience] */
  #emit({ kind, conversation, message, read, reaction, relation, user, change }, audience) {
    if (kind === 'message' && message?.sender === this.user) return
    const about = message ?? read ?? reaction ?? (user && { user, change })
    this.#tell(kind, relation ?? { conversation, ...about }, audience)
  }

  /** @param {string} name @param {object} event */
  #tell(name, event, audience = [this.#listeners, this.#liveListeners]) {
    for (const listeners of audience)
      for (const listener of [...(listeners.get(name) ?? [])]) tell(listener, event)
  }

  /** @param {{ status?: Status, site?: Site, durable?: boolean, upload?: { id: string, sent: number, total: number }, typing?: Events['typing'], signal?: Events['signal'], damaged?: Events['damaged'], presence?: import('./presence.js').Change }} notice */
  #noticed(notice) {
    const { status, site, durable, typing, signal, damaged, upload } = notice
    if (site) this.site.set(site)
    if (durable !== undefined) this.status.set({ ...this.status.value, durable })
    if (upload) this.#showUploads({ [upload.id]: upload.total ? upload.sent / upload.total : 1 })
    if (status?.state === 'online') this.#reportListeners()
    this.#display.noticed(notice)
    this.#presence.noticed(notice)
    if (signal) this.#tell('signal', signal)
    if (damaged) this.#tell('damaged', damaged)
    if (status) {
      this.status.set({ ...status, durable: this.status.value.durable })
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
      this.#device.state.previews.clear()
      this.#changed({ reset: true, clearsDrafts: true, settled: [...this.#device.state.outbox.keys()] })
      this.#display.forget()
      this.online.set({})
      if (this.site.value) this.site.set(undefined)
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
