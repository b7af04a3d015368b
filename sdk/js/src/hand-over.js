// Handles account switches: when another user signs in and the page never called `logout()` for the previous one, this
// module logs the previous user out and erases their cached data. It keeps what may exist only on this device: unsent
// messages, and messages that the server deleted on delivery. `localStorage` records who has signed in.

import { IndexedStore } from './indexed-store.js'
import { keptTo } from './items.js'
import { Logouts } from './logouts.js'
import { keepOnlyCopies } from './only-copies.js'
import { signOuts, web } from './platform.js'
import { Roost } from './roost.js'
import { sharedName, unlessOpen } from './tabs.js'

/** The maximum attempts to clear a store that other tabs keep writing to. After that, the store is left unchanged. */
const ATTEMPTS = 5
/** How long a user's next client may wait for the cluster to confirm the sign-out. */
const LOGOUT_MS = 1_000

/**
 * This page's open clients, each with its store's name (once known) and a promise for the store's opening.
 * @type {Map<Roost, { name: string, opened?: Promise<unknown> }>}
 */
const openClients = new Map()

/** A token URL may contain a secret, so only its checksum is stored. @param {string} text */
const checksum = (text) =>
  String([...text].reduce((sum, letter) => (Math.imul(sum, 31) + letter.charCodeAt(0)) | 0, 0))

/** @param {string} url a token URL, or empty */
const sourceOf = (url) => url && checksum(new URL(url, document.baseURI).href)

/**
 * Registers a sign-out in progress. The same user's next client waits for it, or would be logged out too.
 * @param {string} name @param {Promise<unknown>} work
 */
async function trackSignOut(name, work) {
  const all = Promise.allSettled([signOuts.get(name), work])
  signOuts.set(name, all)
  await all
  if (signOuts.get(name) === all) signOuts.delete(name)
}

/** Logs a user out, but keeps the messages of which this device may have the only copy. @param {Roost} client */
export function handOver(client) {
  const name = openClients.get(client)?.name ?? ''
  openClients.delete(client)
  return trackSignOut(name, client.logout({ clear: clearCachedData }))
}

/**
 * Opens a client. Once it is online, signs out the earlier users whose tokens came from the same source.
 * @param {import('./roost.js').Options} options @param {string} url the token URL; empty if the page supplies tokens itself
 */
export function openSuccessor(options, url) {
  /** @type {{ name: string, opened?: Promise<unknown> }} */
  const store = { name: '' }
  /** @type {typeof web.open} */
  const open = (name, events) => {
    store.name = name
    return web.open(name, events)
  }
  const client = new Roost({ ...options, platform: { open } })
  // Any read waits for the store.
  store.opened = client.draft('').catch(() => {})
  openClients.set(client, store)
  let isRecorded = false
  client.status.subscribe(({ state }) => {
    if (state === 'closed') openClients.delete(client)
    if (isRecorded || state !== 'online') return
    isRecorded = true
    // The browser may forbid `localStorage`, and React Native has none.
    recordSignIn(client, options, url).catch(() => {})
  })
  return client
}

/**
 * A store's record in `localStorage`: the checksum of its token source, followed by checksums of the names of the
 * stores that were open on the same page at the same time.
 * @param {string} name @returns {string[]}
 */
const recordOf = (name) => localStorage.getItem(name)?.split(' ') ?? []

/**
 * Records this user's sign-in, and signs out earlier users of the same token source.
 * @param {Roost} client @param {import('./roost.js').Options} options @param {string} url
 */
async function recordSignIn(client, { name: cluster = '', nodes = [location.host], fetch }, url) {
  const ownName = sharedName(cluster, client.user)
  const source = sourceOf(url)
  localStorage.setItem(ownName, [source, ...recordOf(ownName).slice(1)].join(' '))
  client.status.subscribe(({ error }) => error?.code === 'logged_out' && localStorage.removeItem(ownName))
  await Promise.all([...openClients.values()].map(({ opened }) => opened))
  for (const name of Object.keys(localStorage)) {
    const isPredecessor = () =>
      recordOf(name)[0] === source &&
      !recordOf(name).includes(checksum(ownName), 1) &&
      !recordOf(ownName).includes(checksum(name), 1)
    if (name === ownName || !name.startsWith(sharedName(cluster, '')) || !isPredecessor()) continue
    // This client was closed or replaced, so its successor signs the others out.
    if (!openClients.has(client)) return
    const signOut = async () => {
      if (!isPredecessor()) return
      const store = await IndexedStore.open(name, () => {}).catch(() => undefined)
      if (store) {
        const { position, device } = await store.load()
        // A client that opened the store a moment earlier is still waiting for its lock.
        if (Logouts.isOpen(`${name} ${device}`)) return store.close()
        await new Logouts(web, nodes, fetch).add(
          position?.logout_key,
          () => clearCachedData(store),
          LOGOUT_MS,
          `${name} ${device}`,
        )
      }
      localStorage.removeItem(name)
    }
    const isOpenHere = [...openClients.values()].some((store) => store.name === name)
    if (!isOpenHere) await trackSignOut(name, unlessOpen(name, signOut))
    // Record that these users share a page, which may load either first. A token URL serves only one user at a time.
    else if (!url && ownName in localStorage) localStorage[ownName] += ` ${checksum(name)}`
  }
}

/**
 * Deletes a user's stored messages and files that the cluster also has. The device, the outbox and the drafts stay.
 * Call it when the user's access has ended, after closing the client.
 * @param {{ user: string, name?: string }} options as for the client
 */
export async function clearCache({ user, name = '' }) {
  await clearStore(sharedName(name, user))
}

/** The same for every user who got tokens from this URL. @param {string} url @param {string} [cluster] */
export async function clearCachesOf(url, cluster = '') {
  const isServed = (/** @type {string} */ name) =>
    name.startsWith(sharedName(cluster, '')) && recordOf(name)[0] === sourceOf(url)
  await Promise.all(Object.keys(localStorage).filter(isServed).map(clearStore))
}

/** @param {string} name */
function clearStore(name) {
  const clear = async () => clearCachedData(await IndexedStore.open(name, () => {}), true)
  return trackSignOut(name, Promise.resolve(signOuts.get(name)).then(clear))
}

/**
 * Erases a store except for the data that may exist nowhere else. Retries if another tab wrote concurrently.
 * @param {import('./types.js').Store} store @param {boolean} [keepsDevice] and the drafts
 */
async function clearCachedData(store, keepsDevice = false) {
  for (let attempt = 1; ; attempt++) {
    try {
      return await deleteRefetchable(store, keepsDevice)
    } catch (error) {
      if (/** @type {{ code?: string }} */ (error).code === 'superseded' && attempt < ATTEMPTS) continue
      await store.close()
      throw error
    }
  }
}

/** @param {import('./types.js').Store} store @param {boolean} keepsDevice */
async function deleteRefetchable(store, keepsDevice) {
  // Taking the store's leadership fences off writes from tabs that have not seen the logout yet.
  const term = await store.lead?.()
  const stored = await store.load()
  const hasOnlyCopies = stored.conversations.some(keptTo) || stored.outbox.some(({ seq }) => !seq)
  if (!hasOnlyCopies && !keepsDevice) return store.clear(term)
  await store.commit(await keepOnlyCopies(stored, store.page.bind(store)), term)
  if (!keepsDevice) await store.clearDrafts?.()
  for (const name of (await store.media?.list()) ?? []) await store.media?.remove(name)
  await store.close()
}
