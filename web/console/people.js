// People by name, with their ID. All views share one cache, and the IDs that are wanted together take one request.
//
//   personLink('ann')                    shows the ID at once, and the name when it is known
//   await loadPeople(ids)                then `nameOf(id)` has the name, for use in a sentence
//   await lookUp('ann')                  asks the cluster whether the user exists

import { isolate } from '../../sdk/elements/direction.js'
import { el } from '../shared/dom.js'
import { path } from './api.js'
import { say } from './words-team.js'

/**
 * @typedef {{ id: string, name?: string, kind?: 'guest' | 'bot' }} Named
 * @typedef {Named & {
 *   state: 'unknown' | 'named' | 'invited' | 'active' | 'deleted', suspended: boolean, last_seen_at_ms: number | null,
 *   similar: Named[], guest_until_ms?: number,
 * }} Person
 */

/** How long a name is shown without asking again. */
const FRESH_MS = 30_000
/** The most IDs in one request. */
const BATCH = 1_000
const MAX_CACHED = 20_000

/** @type {import('./api.js').Api} */
let api
/** @type {Map<string, Omit<Named, 'id'> & { at: number }>} */
const names = new Map()
/** The lookups that have not finished, by ID. @type {Map<string, Promise<unknown>>} */
const pending = new Map()
/** The batch that has not been sent yet. @type {{ ids: string[], done: Promise<unknown> } | undefined} */
let open

/** @param {import('./api.js').Api} client */
export function usePeopleOf(client) {
  api = client
}

/** Notes a name that another response had. @param {Named} person */
export function noteName({ id, name, kind }) {
  names.delete(id)
  names.set(id, { name: name?.trim(), kind, at: Date.now() })
  if (names.size > MAX_CACHED) names.delete(/** @type {string} */ (names.keys().next().value))
}

/** @param {string[]} ids @param {boolean} exact @returns {Promise<Person[]>} */
async function fetchPeople(ids, exact) {
  const { users } = await api.query('/v1/user-lookups', { users: ids, exact })
  for (const user of users) for (const person of [user, ...user.similar]) noteName(person)
  return users
}

/** @param {string} id @param {boolean} [exact] skips the near matches, for which a node compares all names */
export const lookUp = async (id, exact = false) => (await fetchPeople([id], exact))[0]

function openBatch() {
  /** @type {string[]} */
  const ids = []
  const done = Promise.resolve().then(async () => {
    open = undefined
    // The IDs serve until a later lookup succeeds.
    await fetchPeople(ids, true).catch(() => {})
    for (const id of ids) pending.delete(id)
  })
  return { ids, done }
}

/** Loads the names that are missing or old. It never fails. @param {(string | null | undefined)[]} ids */
export async function loadPeople(ids) {
  for (const id of ids) {
    if (!id || pending.has(id) || Date.now() - (names.get(id)?.at ?? 0) < FRESH_MS) continue
    if (!open || open.ids.length === BATCH) open = openBatch()
    open.ids.push(id)
    pending.set(id, open.done)
  }
  await Promise.all(ids.map((id) => id && pending.get(id)))
}

/** @param {string} id */
function ownName(id) {
  const name = names.get(id)?.name
  return name === id ? undefined : name
}

/** Such as "Ann Lee (ann)", as far as the name is loaded. @param {string} id */
export function nameOf(id) {
  const name = ownName(id)
  const kind = names.get(id)?.kind
  return (name ? `${isolate(name)} (${isolate(id)})` : id) + (kind ? ` [${say(kind)}]` : '')
}

/** The ID is set apart, since a name can imitate one. @param {string} id */
export function person(id) {
  const node = el('span', { class: 'person' })
  const draw = () => {
    const name = ownName(id)
    node.title = name ? nameOf(id) : ''
    const parts = [el('span', { dir: 'auto' }, name), ' ', el('span', { class: 'id' }, `(${isolate(id)})`)]
    node.replaceChildren(...(name ? parts : [el('span', {}, id)]))
    const kind = names.get(id)?.kind
    if (kind) node.append(' ', el('b', { class: 'badge' }, say(kind)))
  }
  const shown = nameOf(id)
  draw()
  loadPeople([id]).then(() => nameOf(id) === shown || draw())
  return node
}

/** @param {string} id */
export const personLink = (id) => el('a', { href: path`#/users/${id}` }, person(id))
