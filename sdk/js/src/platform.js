// The platform abstraction (storage, lifecycle events, encoding, files), and its implementation for browsers, workers
// and Node.

import { base } from './connection.js'
import { IndexedStore } from './indexed-store.js'
import { examine } from './media.js'
import { getRandomValues } from './random.js'

/**
 * @typedef {import('./types.js').FileData} FileData
 * @typedef {import('./types.js').Store} Store
 */

/**
 * The part of a `Blob` that an upload reads.
 * @typedef {object} Content
 * @property {number} size
 * @property {string} type
 * @property {string} [name]
 * @property {(start: number, end: number) => { arrayBuffer(): Promise<ArrayBuffer> }} slice
 */

/**
 * Callbacks from a store to its client.
 * @typedef {object} StoreEvents
 * @property {(why: import('./errors.js').RoostError) => void} gone the store can no longer be used, which closes the client
 * @property {(damage: import('./types.js').Damage) => void} damaged
 * @property {() => void} [blocked] opening it will take long, so the client starts in memory
 * @property {(timeout_ms: number) => Promise<import('./types.js').Message[]>} [receive] a notification handler needs the store
 */

/**
 * @typedef {object} Platform
 * @property {import('./roost.js').Options['kind']} [kind] the default of the option
 * @property {typeof WebSocket} [WebSocket] the default of the option
 * @property {import('./roost.js').Options['fetch']} [fetch] the default of the option
 * @property {typeof import('./files.js').Files} [Files] the class of `roost.files`
 * @property {(name: string, events: StoreEvents) => Promise<Store | undefined>} open a user's store; none for memory
 * @property {(name: string, taken: () => void) => Promise<{ store?: Store, holder?: StoreEvents }>} [borrow] opens a
 *   store if it exists and no client has it, until one does
 * @property {number} [mediaLimit] the default of the option
 * @property {(listener: (isInBackground: boolean, isHidden?: boolean) => void) => () => void} watch calls the listener when the
 *   application moves to the background or the foreground, when a page is hidden or shown, and when the network changes,
 *   until the returned function is called
 * @property {import('./key-value-pages.js').KeyValueStorage} [logouts] keeps unconfirmed logouts; `localStorage` by default
 * @property {(copy: any, type: string) => string | Promise<string>} [localUrl] the URL of a store's `file`; an object URL by default
 * @property {() => number} now milliseconds of a clock that never goes back
 * @property {(bytes: Uint8Array<ArrayBuffer>) => unknown} getRandomValues fills the array
 * @property {(text: string) => Uint8Array} encode as UTF-8
 * @property {(bytes: Uint8Array) => string} decode
 * @property {(base64: string) => string} atob
 * @property {(binary: string) => string} btoa
 * @property {(node: string) => string} base a node's address as an HTTP URL without a final slash
 * @property {() => AbortController} abortController
 * @property {(data: FileData) => Content | Promise<Content>} content opens what `upload` is given
 * @property {(content: any, type: string, wantsThumbnail: boolean) => Promise<import('./media.js').Findings>} examine
 *   measures a picture or recording that `content` has opened
 */

/** A frozen tab blocks a database's upgrade without any event. */
const BLOCKED_MS = 10_000

/** This page's sign-outs in progress, by store name. @type {Map<string, Promise<unknown>>} */
export const signOuts = new Map()

/**
 * The default platform. It accesses globals lazily, so that this module also loads where they are missing.
 * @type {Platform}
 */
export const web = {
  async open(name, { gone, blocked }) {
    await signOuts.get(name)
    // A page whose browser has no IndexedDB, or refuses it, has a store that fails.
    if (!globalThis.indexedDB && !globalThis.document) return
    const timer = setTimeout(() => blocked?.(), BLOCKED_MS)
    return IndexedStore.open(name, gone, blocked).finally(() => clearTimeout(timer))
  },
  watch(listener) {
    // A hidden tab stays connected.
    const wake = () => listener(false, globalThis.document?.hidden)
    if (globalThis.document?.hidden) wake()
    globalThis.addEventListener?.('online', wake)
    globalThis.document?.addEventListener('visibilitychange', wake)
    return () => {
      globalThis.removeEventListener?.('online', wake)
      globalThis.document?.removeEventListener('visibilitychange', wake)
    }
  },
  now: () => performance.now(),
  getRandomValues,
  encode: (text) => new TextEncoder().encode(text),
  decode: (bytes) => new TextDecoder('utf-8', { ignoreBOM: true }).decode(bytes),
  atob: (base64) => atob(base64),
  btoa: (binary) => btoa(binary),
  base,
  abortController: () => new AbortController(),
  content(data) {
    if (data instanceof ArrayBuffer || ArrayBuffer.isView(data))
      return new Blob([/** @type {BlobPart} */ (data)])
    const blob = /** @type {Blob} */ (data)
    if (typeof blob?.arrayBuffer === 'function') return blob
    throw new TypeError('a file is a Blob, an ArrayBuffer or a typed array')
  },
  examine,
}
