// The SDK for React Native. It imports nothing of React Native's: the application passes in what it uses.

import { RoostError } from './errors.js'
import { chunkFolder } from './key-value-files.js'
import { finishLogouts as finish } from './logouts.js'
import { inMemory, mobile, pickedFileInfo } from './mobile.js'
import { MobileFiles } from './mobile-files.js'
import { getRandomValues } from './random.js'
import { receive as receiveItems } from './receive.js'
import { Roost as Base } from './roost.js'

export * from './index.js'

/**
 * @typedef {import('./key-value-pages.js').KeyValueStorage} KeyValueStorage
 * @typedef {import('./platform.js').Content} Content
 * @typedef {object} NativeOptions
 * @property {KeyValueStorage} storage such as `AsyncStorage`
 * @property {KeyValueStorage} [fileStorage] keeps the files of unsent messages, in base64; `storage` by default
 * @property {{ currentState?: string | null, addEventListener(type: 'change', listener: (state: string) => void): { remove(): void } }} AppState
 *   from `react-native`
 * @property {{ addEventListener(listener: (state: { isConnected: boolean | null }) => void): () => void }} [NetInfo]
 *   from `@react-native-community/netinfo`: reconnects as soon as the network changes
 * @property {(bytes: Uint8Array<ArrayBuffer>) => unknown} [getRandomValues] by default that of `crypto`, or else `Math.random`
 * @typedef {import('./mobile.js').MobileOptions & NativeOptions} Options
 */

class NativeFiles extends MobileFiles {
  /** @override @param {import('./types.js').FileRef} file @param {import('./types.js').DownloadOptions} [options] */
  async blob(file, options) {
    /** React Native can build a `Blob` from other blobs, but not from bytes. @type {Blob[]} */
    let chunks = []
    const onChunk = (/** @type {Blob} */ chunk, /** @type {number} */ offset) => {
      chunks = offset ? [...chunks, chunk] : [chunk]
    }
    const type = await this.ranges(file, options, (response) => response.blob(), onChunk)
    return new Blob(chunks, { type })
  }
}

/** @param {string} what */
const unreadable = (what) => new RoostError('unreadable', `cannot read ${what}`)

/**
 * Opens a `file:` or `content:` URI as a `Blob`, whose bytes stay in native memory.
 * @param {string} uri @returns {Promise<Blob>}
 */
const load = (uri) =>
  new Promise((resolve, reject) => {
    const request = new XMLHttpRequest()
    request.onload = () => (request.status < 300 ? resolve(request.response) : reject(unreadable(uri)))
    request.onerror = () => reject(unreadable(uri))
    request.open('GET', uri)
    request.responseType = 'blob'
    request.send()
  })

/** React Native's `Blob` has no `arrayBuffer`. @param {Blob} blob @returns {Promise<ArrayBuffer>} */
const read = (blob) =>
  new Promise((resolve, reject) => {
    const reader = new FileReader()
    reader.onload = () => resolve(/** @type {ArrayBuffer} */ (reader.result))
    reader.onerror = () => reject(unreadable('the file'))
    reader.readAsArrayBuffer(blob)
  })

/** @param {Blob} blob @returns {Content} */
const ofBlob = (blob) => ({
  size: blob.size,
  type: blob.type,
  name: /** @type {Partial<File>} */ (blob).name,
  slice(start, end) {
    const chunk = blob.slice(start, Math.min(end, blob.size))
    return { arrayBuffer: () => chunk.arrayBuffer?.() ?? read(chunk) }
  },
})

/** @param {any} data @returns {Promise<Content & { width?: number, height?: number }>} */
async function content(data) {
  const bytes = inMemory(data)
  if (bytes) return bytes
  if (typeof data?.slice === 'function' && typeof data.size === 'number') return ofBlob(data)
  const { path, name, type } = pickedFileInfo(data)
  const blob = await load(
    path.startsWith('/') ? `file://${path.split('/').map(encodeURIComponent).join('/')}` : path,
  )
  // Pickers give 0 for what they cannot measure.
  const dimensions = data.width > 0 && data.height > 0 && { width: data.width, height: data.height }
  return { ...ofBlob(blob), name, type: type || blob.type, ...dimensions }
}

/** @param {Options} options @returns {Partial<import('./platform.js').Platform>} */
function platform(options) {
  const { storage, fileStorage = storage, AppState, NetInfo } = options
  const methods = /** @type {const} */ (['getItem', 'setItem', 'removeItem', 'getAllKeys'])
  if (!options.store && methods.some((name) => typeof storage?.[name] !== 'function'))
    throw new TypeError(`pass AsyncStorage as \`storage\`, or another object with ${methods.join(', ')}`)
  if (typeof AppState?.addEventListener !== 'function') throw new TypeError("pass React Native's `AppState`")
  return {
    ...mobile(options, storage, { getRandomValues: options.getRandomValues ?? getRandomValues }, (name) =>
      chunkFolder(fileStorage, name),
    ),
    localUrl: async (copy, type) => `data:${type};base64,${await copy.base64()}`,
    kind: 'app',
    // AsyncStorage may hold only 6 MB.
    ...(!options.fileStorage && { mediaLimit: 2 ** 20 }),
    Files: NativeFiles,
    content,
    examine: async ({ width, height }) => ({ width, height }),
    watch(listener) {
      let isInBackground = AppState.currentState === 'background'
      if (isInBackground) listener(true)
      const subscription = AppState.addEventListener('change', (state) => {
        // Ignore `inactive`: the application is still visible, or another state follows shortly.
        if (state !== 'active' && state !== 'background') return
        isInBackground = state === 'background'
        listener(isInBackground)
      })
      const unsubscribe = NetInfo?.addEventListener(({ isConnected }) => {
        if (isConnected !== false) listener(isInBackground)
      })
      return () => {
        subscription.remove()
        unsubscribe?.()
      }
    },
  }
}

/** @template {Options} T @param {T} options */
const withPlatform = (options) => ({ ...options, platform: { ...platform(options), ...options.platform } })

export class Roost extends Base {
  /** @param {Options} options */
  constructor(options) {
    super(withPlatform(options))
  }
}

/**
 * Finishes the logouts that were interrupted or made offline, while nobody is signed in.
 * @param {Omit<Options, 'token'>} options @returns {Promise<boolean>} whether none is left
 */
export const finishLogouts = (options) => finish(withPlatform(/** @type {Options} */ (options)))

/**
 * For a notification handler: stores the newest items, and neither loads the list nor sends. An open client does it
 * instead, if there is one.
 * @param {Options & { user: string, timeout_ms?: number }} options
 * @returns {Promise<import('./types.js').Message[]>} the new messages from others
 */
export const receive = (options) => receiveItems(withPlatform(options))
