// What a chat with `channels` knows of them: how their settings read, and which ones the user can find.
//
// A channel is any conversation that is not direct. An open one is `listed`, and anyone may join it.

import { icon } from './dom.js'
import { h } from './render.js'

/**
 * @typedef {import('./context.js').Context} Context
 * @typedef {Pick<import('../types.js').Conversation, 'kind' | 'terms'>} Settings
 * @typedef {Awaited<ReturnType<Context['client']['browse']>>['conversations'][number]} Listed
 */

/** The debounce delay before a search, in milliseconds. */
const DEBOUNCE_MS = 150
const PAGE = 50

/** @param {Settings} channel */
export const isOpen = ({ terms }) => Boolean(terms?.listed) && terms?.join === 'anyone'

/** @param {Settings} channel */
export const isForAnnouncements = ({ kind, terms }) =>
  (terms?.write ?? (kind === 'channel' ? 'admins' : 'members')) !== 'members'

/** @param {Context} context @param {string} [user] by default the chat's own */
export const isGuest = (context, user = context.client.user) => context.kindOf(user) === 'guest'

/** Whether the user can find, join and create channels. @param {Context} context */
export const mayBrowse = (context) => context.host.hasChannels && !context.isObserving && !isGuest(context)

/** What kind of channel it is, in words. @param {Context} context @param {Settings} channel */
export const traitsOf = ({ say }, channel) =>
  [
    say(isOpen(channel) ? 'openChannel' : 'privateChannel'),
    isForAnnouncements(channel) && say('announcements'),
    channel.terms?.archived && say('archived'),
  ]
    .filter(Boolean)
    .join(' · ')

/** The same as an icon before its name. @param {Context} context @param {Settings | undefined} channel */
export function drawChannelIcon(context, channel) {
  if (!context.host.hasChannels || !channel || channel.kind === 'direct') return undefined
  const ordinary = isOpen(channel) ? (isForAnnouncements(channel) ? 'megaphone' : 'hash') : 'lock'
  return h(
    'span',
    { class: 'trait', title: traitsOf(context, channel), 'aria-hidden': 'true' },
    icon(channel.terms?.archived ? 'archive' : ordinary, 14),
  )
}

/** @param {Context} context @param {number} n */
export const sizeOf = ({ say }, n) => say(n === 1 ? 'oneMember' : 'members', { n })

/** Asks for the open channels as the user types, and ignores outdated answers. */
export class ChannelSearch {
  /** @type {Listed[]} */
  channels = []
  isBusy = false
  failure = ''
  /** @type {{ text?: string, archived?: boolean }} */
  #query = {}
  /** @type {string | undefined} */
  #next
  #context

  /** @param {Context} context */
  constructor(context) {
    this.#context = context
  }

  get hasMore() {
    return Boolean(this.#next)
  }

  /** @param {string} text empty for all @param {boolean} archived whether to include those */
  async find(text, archived) {
    const query = { text: text || undefined, archived }
    this.#query = query
    this.#next = undefined
    this.isBusy = true
    this.#context.changed()
    await new Promise((resolve) => setTimeout(resolve, text ? DEBOUNCE_MS : 0))
    if (query === this.#query) await this.#load([])
  }

  async more() {
    if (!this.isBusy) await this.#load(this.channels)
  }

  /** @param {Listed[]} loaded */
  async #load(loaded) {
    const [context, query] = [this.#context, this.#query]
    this.isBusy = true
    const page = await context.client
      .browse({ ...query, after: this.#next, limit: PAGE })
      .catch((error) => context.errorText(error))
    if (query !== this.#query) return
    const hasFailed = typeof page === 'string'
    this.failure = hasFailed ? page : ''
    this.channels = hasFailed ? loaded : [...loaded, ...page.conversations]
    if (!hasFailed) this.#next = (page.more && page.next) || undefined
    this.isBusy = false
    context.changed()
  }
}
