// Finds the users whose names look alike. Anybody can take another's name, so those are shown with their IDs.

/** @typedef {import('../types.js').Conversation} Conversation */

/** Ignores case, spacing, invisible characters and compatibility forms. @param {string} name */
const fold = (name) =>
  name
    .normalize('NFKC')
    .replace(/[\s\p{Default_Ignorable_Code_Point}]/gu, '')
    .toLowerCase()

/** A list's rows are replaced only when they change. @type {WeakMap<Conversation, string>} */
const foldedTitles = new WeakMap()

/** The names of the known users, to which more can be added. */
export class Namesakes {
  /** The first user with each folded name. @type {Map<string, string>} */
  #owners = new Map()
  /** The folded names that several users have. @type {Set<string>} */
  #shared = new Set()

  /** @param {Conversation[]} rows @param {Iterable<[string, string]>} others further users, each with its name */
  constructor(rows, others) {
    for (const row of rows) {
      if (!row.with) continue
      const name = foldedTitles.get(row) ?? fold(row.title)
      foldedTitles.set(row, name)
      this.#addFolded(row.with, name)
    }
    for (const [user, name] of others) this.add(user, name)
  }

  /** Returns whether the name became shared. @param {string} user @param {string} name */
  add(user, name) {
    const { size } = this.#shared
    this.#addFolded(user, fold(name))
    return this.#shared.size > size
  }

  /** @param {string} name */
  isShared(name) {
    return this.#shared.has(fold(name))
  }

  /** @param {string} user @param {string} name */
  #addFolded(user, name) {
    if ((this.#owners.get(name) ?? user) === user) this.#owners.set(name, user)
    else this.#shared.add(name)
  }
}
