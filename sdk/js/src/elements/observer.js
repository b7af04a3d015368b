// Reads one conversation over HTTP, with a backend's token that is limited to it. It stands in for the client of a chat
// whose user is not a member, and keeps everything in memory.
//
// It polls, since the event feed would need a wider token and makes every send of the cluster cost more.

import { downloadFields, withFileRefs } from '../attachments.js'
import { Effort } from '../backoff.js'
import { RoostError } from '../errors.js'
import { Http } from '../http.js'
import { Live } from '../live.js'
import { web } from '../platform.js'
import { Previews } from '../previews.js'
import { Tokens, userOf } from '../token.js'
import { Urls } from '../urls.js'
import { ObservedMessages } from './observed.js'

/**
 * @typedef {import('../types.js').Conversation} Conversation
 * @typedef {import('../types.js').Message} Message
 * @typedef {import('../types.js').Status} Status
 */

const POLL_MS = 2_000

export class Observer {
  /** No sender has this ID, so no message is shown as the observer's own. */
  user = '\0'
  status = new Live(/** @type {Status} */ ({ state: 'connecting' }))
  conversations = new Live(/** @type {Conversation[]} */ ([]))
  online = new Live({})
  /** @type {Map<string, ObservedMessages>} */
  #lists = new Map()
  /** @type {Live<import('../types.js').Profile>} */
  #ownProfile = new Live({})
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #timer
  #id
  #tokens
  #http
  #urls

  /** @param {string[]} nodes @param {string} conversation @param {import('../roost.js').Options['token']} token */
  constructor(nodes, conversation, token) {
    this.#id = conversation
    this.#tokens = new Tokens(token)
    const uncached = (/** @type {string} */ url, /** @type {RequestInit} */ init) =>
      fetch(url, { ...init, cache: 'no-store' })
    /** The part of a device that HTTP needs. @type {any} */
    const device = {
      nodes,
      platform: web,
      tokens: this.#tokens,
      options: { token, fetch: uncached },
      effort: new Effort(web.now),
    }
    this.#http = new Http(device)
    this.#urls = new Urls(this.#http, new Previews(device))
    this.files = {
      /** @type {import('../files.js').Files['watchUrl']} */
      watchUrl: (file, listener, { thumbnail } = {}) =>
        this.#urls.watch(downloadFields(file, thumbnail), listener),
    }
    this.#poll()
  }

  /** @param {unknown} _target @param {import('../excerpt.js').Part} [part] */
  history(_target, { around, thread } = {}) {
    const key = JSON.stringify([around, thread])
    const list =
      this.#lists.get(key) ?? new ObservedMessages(this, { around, thread }, () => this.#lists.delete(key))
    this.#lists.set(key, list)
    return list
  }

  /** @param {Record<string, number | undefined>} range @returns {Promise<{ messages: Message[], more: boolean }>} */
  async page(range) {
    const query = Object.entries(range).flatMap(([name, value]) =>
      value === undefined ? [] : `${name}=${value}`,
    )
    const { messages, more } = await this.#get(`/messages?${query.join('&')}`)
    return {
      messages: messages.map((/** @type {Message} */ message) =>
        withFileRefs({ ...message, conversation: this.#id }),
      ),
      more,
    }
  }

  /** @param {string} _conversation @param {number} seq */
  async message(_conversation, seq) {
    const { messages } = await this.page({ before: seq + 1, limit: 1 })
    return messages.find((message) => message.seq === seq)
  }

  /** The token reads no profiles, so the page's `names` names the members. @param {string} user */
  profile = (user) => (user === this.user ? this.#ownProfile : new Live({}))

  /** A chat asks this to learn whether it may open the conversation, which `status` tells. */
  async conversation() {}

  /** An observer leaves no read mark. */
  async read() {}

  on = () => () => {}

  async request() {
    throw new RoostError('forbidden', 'an observer only reads messages')
  }

  /** @param {Status['error']} [error] */
  close(error) {
    if (this.status.value.state === 'closed') return
    clearTimeout(this.#timer)
    this.#http.close(new RoostError('closed', 'the chat was closed'))
    this.#urls.close()
    this.status.set({ state: 'closed', error })
  }

  /** Retries until a node answers. A refusal ends the observer. @param {string} path below the conversation's */
  async #get(path) {
    const attempt = () => this.#http.once(`/v1/conversations/${encodeURIComponent(this.#id)}${path}`, {})
    try {
      const { body } = await this.#http.persist(attempt, undefined, (error) =>
        this.status.set({ state: 'connecting', error }),
      )
      if (this.status.value.state === 'connecting') this.status.set({ state: 'online' })
      return JSON.parse(body)
    } catch (error) {
      const { code, message } = /** @type {RoostError} */ (error)
      // The root of a thread may be gone while its conversation is not.
      if (!path || code !== 'not_found') this.close({ code: 'unauthorized', message })
      throw error
    }
  }

  async #poll() {
    if (!document.hidden || !this.conversations.value.length) await this.#refresh().catch(() => {})
    if (this.status.value.state !== 'closed') this.#timer = setTimeout(() => this.#poll(), POLL_MS)
  }

  async #refresh() {
    const { members, applied: _, ...details } = await this.#get('')
    if (!this.#ownProfile.value.name) this.#ownProfile.set({ name: userOf(await this.#tokens.get()) })
    // The messages first: a `tail` beyond them would be shown as messages that are gone.
    await Promise.allSettled([...this.#lists.values()].map((list) => list.refresh()))
    const reads = Object.fromEntries(members.map((/** @type {{ user: string }} */ { user }) => [user, 0]))
    const row = { ...details, reads, role: 'member', may: [], read: details.tail, unread: 0, typing: [] }
    if (JSON.stringify([row]) !== JSON.stringify(this.conversations.value)) this.conversations.set([row])
  }
}
