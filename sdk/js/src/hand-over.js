// Another user has signed in to the site, and the page has not called `logout()` for the last one.

import { keptTo } from './items.js'
import { Logouts } from './logouts.js'
import { web } from './platform.js'
import { Roost } from './roost.js'
import { sharedName, unlessOpen } from './tabs.js'

/** After so many, a store that other tabs keep writing to is left as it is. */
const ATTEMPTS = 5
/** How long a user's next client may wait for the cluster to confirm the sign-out. */
const LOGOUT_MS = 1_000

/** This page's open clients: the name of each one's store, once known, and when it is open. @type {Map<Roost, { name: string, opened?: Promise<unknown> }>} */
const watched = new Map()

/** By the name of a store: settles when this page has finished signing its user out. @type {Map<string, Promise<unknown>>} */
const signOuts = new Map()

/** A URL may contain a secret, so only this is stored. @param {string} text */
const checksum = (text) =>
  String([...text].reduce((sum, letter) => (Math.imul(sum, 31) + letter.charCodeAt(0)) | 0, 0))

/** Has the user's next client wait for a sign-out, which would end it too. @param {string} name @param {Promise<unknown>} work */
async function signingOut(name, work) {
  const all = Promise.allSettled([signOuts.get(name), work])
  signOuts.set(name, all)
  await all
  if (signOuts.get(name) === all) signOuts.delete(name)
}

/** Logs a user out, but keeps the messages of which this device may have the only copy. @param {Roost} client */
export function handOver(client) {
  const name = watched.get(client)?.name ?? ''
  watched.delete(client)
  return signingOut(name, client.logout({ clear: keepOnlyCopies }))
}

/**
 * Opens a client. Once a node has accepted its user, it signs out those whose tokens came from the same source earlier.
 * @param {import('./roost.js').Options} options @param {string} url of its tokens; empty if the page gives them
 */
export function openSuccessor(options, url) {
  /** @type {{ name: string, opened?: Promise<unknown> }} */
  const store = { name: '' }
  /** @type {typeof web.open} */
  const open = async (name, events) => {
    store.name = name
    await signOuts.get(name)
    return web.open(name, events)
  }
  const client = new Roost({ ...options, platform: { open } })
  // Any read waits for the store.
  store.opened = client.draft('').catch(() => {})
  watched.set(client, store)
  let isNoted = false
  client.status.subscribe(({ state }) => {
    if (state === 'closed') watched.delete(client)
    if (isNoted || state !== 'online') return
    isNoted = true
    // The browser may forbid storage, and React Native has none of this kind.
    noteUser(client, options, url).catch(() => {})
  })
  return client
}

/**
 * What is noted of a store: the checksums of its tokens' source, and of the stores that one page had open with it.
 * @param {string} name @returns {string[]}
 */
const noteOf = (name) => localStorage.getItem(name)?.split(' ') ?? []

/** @param {Roost} client @param {import('./roost.js').Options} options @param {string} url */
async function noteUser(client, { name: cluster = '', nodes = [location.host], fetch }, url) {
  const own = sharedName(cluster, client.user)
  const source = url && checksum(new URL(url, document.baseURI).href)
  localStorage.setItem(own, [source, ...noteOf(own).slice(1)].join(' '))
  client.status.subscribe(({ error }) => error?.code === 'logged_out' && localStorage.removeItem(own))
  await Promise.all([...watched.values()].map(({ opened }) => opened))
  for (const name of Object.keys(localStorage)) {
    const isPredecessor = () =>
      noteOf(name)[0] === source &&
      !noteOf(name).includes(checksum(own), 1) &&
      !noteOf(own).includes(checksum(name), 1)
    if (name === own || !name.startsWith(sharedName(cluster, '')) || !isPredecessor()) continue
    // Whoever came after this user signs the others out.
    if (!watched.has(client)) return
    const signOut = async () => {
      if (!isPredecessor()) return
      const store = await web.open(name, { gone() {}, damaged() {} })
      if (store) {
        const { position, device } = await store.load()
        await new Logouts(web, nodes, fetch).add(
          position?.logout_key,
          () => keepOnlyCopies(store),
          LOGOUT_MS,
          `${name} ${device}`,
        )
      }
      localStorage.removeItem(name)
    }
    const isShown = [...watched.values()].some((store) => store.name === name)
    if (!isShown) await signingOut(name, unlessOpen(name, signOut))
    // A page that shows two users side by side may load either of them first. A URL answers for one user at a time.
    else if (!url && own in localStorage) localStorage[own] += ` ${checksum(name)}`
  }
}

/** Starts again if another tab wrote meanwhile. @param {import('./types.js').Store} store */
async function keepOnlyCopies(store) {
  for (let attempt = 1; ; attempt++) {
    try {
      return await deleteCopies(store)
    } catch (error) {
      if (/** @type {{ code?: string }} */ (error).code === 'superseded' && attempt < ATTEMPTS) continue
      await store.close()
      throw error
    }
  }
}

/** @param {import('./types.js').Store} store */
async function deleteCopies(store) {
  // A tab that has not heard of the logout yet can no longer store what it receives.
  const term = await store.lead?.()
  const { position, conversations, outbox } = await store.load()
  const delivered = conversations.filter(keptTo)
  if (!delivered.length && outbox.every(({ seq }) => seq)) return store.clear(term)
  const pages = await Promise.all(delivered.map((row) => store.page(row.id, keptTo(row) + 1, Infinity)))
  // After a restore, a group's name tells whether its ID has gone to another.
  const addressed = conversations
    .filter((row) => !keptTo(row) && outbox.some(({ conversation }) => conversation === row.id))
    .map((row) => ({ ...row, last: null, profiles: [], from: row.tail + 1 }))
  const kept = { conversations: [...delivered, ...addressed], messages: pages.flat() }
  await store.commit({ reset: true, position: position && { ...position, emptied: true }, ...kept }, term)
  await store.clearDrafts?.()
  await store.close()
}
