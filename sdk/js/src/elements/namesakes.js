// Finds the users whose names look alike. Anybody can take another's name, so those are shown with their IDs.

/** @typedef {import('../types.js').Conversation} Conversation */

/** Ignores case, spacing, invisible characters and compatibility forms. @param {string} name */
export const fold = (name) =>
  name
    .normalize('NFKC')
    .replace(/[\s\p{Default_Ignorable_Code_Point}]/gu, '')
    .toLowerCase()

/** A list's rows are replaced only when they change. @type {WeakMap<Conversation, string>} */
const foldedTitles = new WeakMap()

/**
 * The folded names that several users have.
 * @param {Conversation[]} rows @param {Iterable<[string, string]>} others further users, each with its name
 */
export function sharedNames(rows, others) {
  /** @type {Map<string, string>} */
  const owners = new Map()
  /** @type {Set<string>} */
  const shared = new Set()
  const add = (/** @type {string} */ user, /** @type {string} */ name) => {
    if ((owners.get(name) ?? user) === user) owners.set(name, user)
    else shared.add(name)
  }
  for (const row of rows) {
    if (!row.with) continue
    const name = foldedTitles.get(row) ?? fold(row.title)
    foldedTitles.set(row, name)
    add(row.with, name)
  }
  for (const [user, name] of others) add(user, fold(name))
  return shared
}
