// The demo users' display names and colours. Each user has one colour throughout the page.

/** @typedef {import('../shared/session.js').Person} Person */

/** A demo user's id ends in the name. */
const DEMO = /^demo-[^-]+-(.+)$/

/** @type {Person[]} */
let people = []

/** @param {Person[]} list the session's users */
export const setPeople = (list) => {
  people = list
}

/** The fallback name for a user whose profile has none; as a last resort, the ID. @param {string} user */
export function nameOf(user) {
  const known = people.find((person) => person.user === user)?.name
  const [, name] = DEMO.exec(user) ?? []
  return known || (name ? name[0].toUpperCase() + name.slice(1) : user)
}

/** A user's colour class. It depends on the ID, since anybody can choose any display name. @param {string} user */
export function hueOf(user) {
  const [, name] = DEMO.exec(user) ?? []
  if (name === 'ada' || name === 'bo') return name
  return ['ada', 'bo'][people.findIndex((person) => person.user === user)] ?? 'other'
}
