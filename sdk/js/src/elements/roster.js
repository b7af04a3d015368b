// Whom a writer can mention, and whom a text does. The members are those that a node lists, or else those that the device
// has stored.

import { within } from '../backoff.js'
import { usersOf } from '../names.js'
import { isMarkdown } from './markdown.js'
import { may } from './rights.js'
import { aliasesOf, mentionsAll, mentionsIn, proseOf } from './typed.js'

/**
 * @typedef {import('../types.js').Conversation} Conversation
 * @typedef {import('./typed.js').Person} Person
 */

/** How many members are loaded for local matching. In a larger group, the page's `findPeople` finds the others. */
const MAX_LOADED_MEMBERS = 200
/** The most users that one message can mention. */
const MAX_MENTIONS = 50
/** How long a send waits to learn whom it mentions, in milliseconds. */
const LOOKUP_MS = 3_000
/** An `@` that is not part of an address, and enough of the following word to search for. */
const CANDIDATE = /(?:^|\W)[@＠](\p{sc=Han}{1,2}|[\p{L}\p{N}_]+)/gu

/** Whether the page offers `@channel` in a conversation. @param {import('./context.js').Context} context @param {Conversation | undefined} row */
export const offersAll = ({ host }, row) =>
  host.attribute('mention-all') !== null && row !== undefined && row.kind !== 'direct'

/** Whether the user may also use it. @param {import('./context.js').Context} context @param {Conversation | undefined} row */
export const mayMentionAll = (context, row) => offersAll(context, row) && may(row, 'mention_all')

export class Roster {
  /** @type {{ conversation: string, users?: string[], more?: boolean, loading?: Promise<void> } | undefined} */
  #members
  #context

  /** @param {import('./context.js').Context} context */
  constructor(context) {
    this.#context = context
  }

  /** The known members, and whether there may be more. @param {Conversation} row */
  of(row) {
    const { users, more = true } = this.#members?.conversation === row.id ? this.#members : {}
    return { users: users ?? usersOf(row).filter((user) => this.#mayBeMember(user)), more }
  }

  /** Asks a node for the members, once there is a connection. @param {Conversation} row */
  load({ id: conversation }) {
    const { client, changed } = this.#context
    if (this.#members?.conversation !== conversation) this.#members = { conversation }
    const members = this.#members
    const read = async () => {
      /** @type {{ members: import('../types.js').Member[], more?: boolean } | undefined} */
      const page = await client
        .request('members', { conversation, limit: MAX_LOADED_MEMBERS })
        .catch(() => {})
      if (page)
        Object.assign(members, { users: page.members.map(({ user }) => user), more: Boolean(page.more) })
      members.loading = undefined
      changed()
    }
    members.loading ??= read()
    return members.loading
  }

  /**
   * The fields that say whom a new message mentions.
   * @param {Conversation | undefined} row @param {string | undefined} to the other user, before the first message
   * @param {string} text @param {Person[]} picked from the suggestions
   */
  async forMessage(row, to, text, picked) {
    const prose = proseOf(text, this.#context.writesMarkdown)
    const mentions = await this.#usersIn(row, to, prose, picked)
    const hasAll = mayMentionAll(this.#context, row) && mentionsAll(prose)
    return { ...(mentions.length > 0 && { mentions }), ...(hasAll && { mention_all: true }) }
  }

  /**
   * Whom a message mentions with a new text; nothing if that is as before.
   * @param {Conversation | undefined} row @param {import('../types.js').Message} message
   * @param {string} text @param {Person[]} picked
   */
  async forEdit(row, message, text, picked) {
    const context = this.#context
    const { mentions: before = [], mention_all: hadAll = false } = message
    const [old, prose] = [message.body ?? '', text].map((body) => proseOf(body, isMarkdown(message)))
    const named = before.flatMap((user) =>
      aliasesOf([user, context.bareNameOf(user)]).map((name) => /** @type {Person} */ ([user, name])),
    )
    const wasNamed = mentionsIn(old, named, []).users
    const typed = await this.#usersIn(row, undefined, prose, [...picked, ...named])
    // A program may mention users without naming them.
    const mentions = [...new Set([...before.filter((user) => !wasNamed.includes(user)), ...typed])]
    const hasAll =
      mentionsAll(old) === mentionsAll(prose) ? hadAll : mentionsAll(prose) && mayMentionAll(context, row)
    const isSame = mentions.length === before.length && mentions.every((user) => before.includes(user))
    if (isSame && hasAll === hadAll) return undefined
    return { mentions, mention_all: hasAll || undefined }
  }

  /**
   * The users whom a text mentions. It asks a node only if there is an `@` that the writer has not picked a name for.
   * @param {Conversation | undefined} row @param {string | undefined} to
   * @param {string} prose @param {Person[]} picked @returns {string[] | Promise<string[]>}
   */
  #usersIn(row, to, prose, picked) {
    const { client, bareNameOf } = this.#context
    const { users, rest } = mentionsIn(prose, picked, [])
    const words = [...new Set([...rest.matchAll(CANDIDATE)].map(([, word]) => word))]
    if (!words.length) return users.slice(0, MAX_MENTIONS)
    const match = (/** @type {Person[]} */ people) =>
      mentionsIn(prose, picked, people).users.slice(0, MAX_MENTIONS)
    const known = row ? this.of(row).users : [to ?? []].flat()
    const people = known.map((user) => /** @type {Person} */ ([user, bareNameOf(user)]))
    if (!row) return match(people)
    // The device knows few members of a large group. Mentioning somebody who is none has no effect.
    const isComplete =
      known.filter((user) => user !== client.user).length >= (row.member_count ?? Infinity) - 1
    const guess = () => match(isComplete ? people : [...people, ...this.#acquaintances()])
    if (client.status.value.state !== 'online') return guess()
    const found = this.#lookUp(row, words.slice(0, MAX_MENTIONS)).catch(() => undefined)
    return within(LOOKUP_MS, found).then((members) => (members ? match(members) : guess()))
  }

  /** @param {string} user */
  #mayBeMember(user) {
    return user !== 'system' && this.#context.kindOf(user) !== 'bot'
  }

  /** The people whose names the device has stored. @returns {Person[]} */
  #acquaintances() {
    const profiles = this.#context.client.conversations.value.flatMap(({ profiles = [] }) => profiles)
    return [...new Map(profiles)].map(([user, { name }]) => [user, name || user])
  }

  /** @param {Conversation} row @param {string[]} words @returns {Promise<Person[]>} */
  async #lookUp(row, words) {
    const { client, host, bareNameOf, foundNames } = this.#context
    await this.load(row)
    const { users, more } = this.of(row)
    const findPeople = more ? host.extension('findPeople') : undefined
    const options = { conversation: row.id, signal: new AbortController().signal }
    const [profiles, ...found] = await Promise.all([
      client.profiles(users.filter((user) => bareNameOf(user) === user)),
      ...words.map((word) => findPeople?.(word, options) ?? []),
    ])
    for (const [user, { name }] of Object.entries(profiles)) if (name) foundNames.set(user, name)
    return [
      ...users.map((user) => /** @type {Person} */ ([user, bareNameOf(user)])),
      ...found.flat().map(({ user, name }) => /** @type {Person} */ ([user, name || user])),
    ]
  }
}
