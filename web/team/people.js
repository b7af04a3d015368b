// Finds colleagues by name for the chat element.

import { advice } from './parts.js'
import { call } from './session.js'
import { say } from './words.js'

/** The element lists no more people. */
const MAX_PEOPLE = 50
/** Up to this many members, the element suggests mentions by itself. */
const SMALL_GROUP = 200
/** The longest user ID, in bytes. */
const MAX_ID_BYTES = 64

/** @param {import('/sdk/roost.js').Roost} client @returns {NonNullable<import('/sdk/elements.js').RoostChat['findPeople']>} */
export function peopleFinder(client) {
  /** The members of the group in which somebody was last mentioned. @type {{ key: string, users: Set<string> } | undefined} */
  let members

  /** For a mention, only a conversation's members count. @param {string} conversation @param {number} count */
  async function membersOf(conversation, count) {
    const key = `${conversation} ${count}`
    if (members?.key !== key)
      members = { key, users: new Set((await client.members(conversation)).map(({ user }) => user)) }
    return members.users
  }

  /** @param {string} name @param {Set<string> | undefined} among @param {AbortSignal} signal */
  async function search(name, among, signal) {
    /** @type {import('/sdk/elements.js').Person[]} */
    const found = []
    for (let after = ''; ; ) {
      const query = new URLSearchParams({ name, limit: String(MAX_PEOPLE), ...(after && { after }) })
      /** @type {{ people: typeof found, next: string | null }} */
      const { people, next } = await call(client.user, 'GET', `/v1/people?${query}`, signal)
      found.push(...people.filter(({ user }) => among?.has(user) ?? true))
      if (!next || found.length >= MAX_PEOPLE) return found
      after = next
    }
  }

  return async (text, { conversation, signal }) => {
    const count = client.conversations.value.find(({ id }) => id === conversation)?.member_count ?? 0
    if (conversation && count <= SMALL_GROUP) return []
    try {
      return await search(text, conversation ? await membersOf(conversation, count) : undefined, signal)
    } catch (error) {
      if (Object(error).code !== 'forbidden') throw new Error(advice(error))
    }
    // The policy `directory` is off, but whoever knows a user ID may write to it.
    const isId = text && !conversation && new TextEncoder().encode(text).length <= MAX_ID_BYTES
    const [profile] = isId ? Object.values(await client.profiles([text])) : []
    if (profile?.name) return [{ user: text, name: profile.name }]
    throw new Error(say('noDirectory'))
  }
}
