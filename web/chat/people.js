// Names and colours of people: one colour is one person on the page, wherever it appears.

/**
 * @typedef {import('../shared/session.js').Person} Person
 * @typedef {import('/sdk/index.js').Conversation} Conversation
 * @typedef {import('/sdk/index.js').Profile} Profile
 */

import { say } from './words.js'

/** A demo user's id ends in the name. */
const DEMO = /^demo-[^-]+-(.+)$/

/** @type {Person[]} */
let people = []
/** Everybody who was named on the page. @type {Map<string, Profile>} */
const profiles = new Map()
/** @type {(user: string) => void} */
let follow = () => {}

/** @param {Person[]} list whom the session signed in */
export const introduce = (list) => {
  people = list
}

/**
 * Has people shown as they show themselves, from when they are first named here.
 * @param {import('./lines.js').Steps['profile'][]} clients each tells of changes, since either may be offline
 * @param {() => void} changed there are new names or pictures
 */
export function lookUp(clients, changed) {
  let isStale = false
  follow = (user) => {
    const show = (/** @type {Profile} */ profile) => {
      if (JSON.stringify(profile) === JSON.stringify(profiles.get(user))) return
      profiles.set(user, profile)
      if (isStale) return
      isStale = true
      queueMicrotask(() => {
        isStale = false
        changed()
      })
    }
    for (const subscribe of clients) {
      let isFirst = true
      // A client that has not heard of the user yet begins with an empty profile.
      subscribe(user, (profile) => (!isFirst || Object.keys(profile).length > 0) && show(profile))
      isFirst = false
    }
  }
  for (const user of profiles.keys()) follow(user)
}

/** @param {string} user @returns {Profile} */
export function profileOf(user) {
  if (!profiles.has(user)) {
    profiles.set(user, {})
    follow(user)
  }
  return profiles.get(user) ?? {}
}

/** The name that somebody goes by; the id where there is none. @param {string} user */
export function nameOf(user) {
  const known = profileOf(user).name || people.find((person) => person.user === user)?.name
  const [, name] = DEMO.exec(user) ?? []
  return known || (name ? name[0].toUpperCase() + name.slice(1) : user)
}

/** The class that gives this person's colour. The id decides: anybody may go by any name. @param {string} user */
export function hueOf(user) {
  const [, name] = DEMO.exec(user) ?? []
  if (name === 'ada' || name === 'bo') return name
  return ['ada', 'bo'][people.findIndex((person) => person.user === user)] ?? 'other'
}

/** What a conversation is called, seen by a user. @param {Conversation | undefined} row @param {string} user */
export function titleOf(row, user) {
  if (row?.kind !== 'direct') return row?.name ?? say('group')
  return row.with === user ? say('self') : nameOf(row.with ?? row.title)
}

/** Messages that were not read; one that was marked as unread counts too. @param {Conversation | undefined} row */
export const unreadOf = (row) => row?.unread || Number(row?.marked_unread ?? false)
