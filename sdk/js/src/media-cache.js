// A bounded cache of the files of stored messages, by file ID. Only the leading tab uses it.
//
// Its index is one more file in the store's media folder. Each start checks the index against the folder and against
// the stored messages, so nothing here needs to be atomic.

import { bytesOf, extensionOf } from './local-files.js'
import { hasExpired } from './review.js'

/**
 * @typedef {import('./types.js').FileRef} FileRef
 * @typedef {{ conversation: string, seq: number }} Place
 * @typedef {object} Cached
 * @property {string} id
 * @property {boolean} thumbnail
 * @property {string} name in the folder
 * @property {number} size
 * @property {Place[]} places the stored messages that have it
 * @property {string} [local] its ID in the outbox, if it is the sender's own copy
 */

export const MEDIA_LIMIT = 64 * 2 ** 20
/** The number is the format version. */
const INDEX = 'index-1'

/** @param {string} id @param {boolean} [thumbnail] */
const keyOf = (id, thumbnail) => `${thumbnail ? 'thumbnail' : 'file'}-${encodeURIComponent(id)}`

/** @param {Place} a @param {Partial<Place>} b */
const isSamePlace = (a, b) => a.conversation === b.conversation && a.seq === b.seq

export class MediaCache {
  /** Least recently used first. @type {Map<string, Cached>} */
  #entries = new Map()
  /** The end of the promise chain that serializes operations. @type {Promise<unknown>} */
  #last = Promise.resolve()
  #isStopped = false
  /** Whether the stored index is outdated. */
  #isChanged = false
  #device
  #folder
  #limit

  /** @param {import('./device.js').Device} device @param {import('./types.js').Folder | undefined} folder @param {number} limit */
  constructor(device, folder, limit) {
    this.#device = device
    this.#folder = folder
    this.#limit = limit
    const waiting = this.#device.state.fileIds()
    this.#run((folder) => this.#load(folder).then(() => this.#sweep(folder, waiting, () => true)))
  }

  /** Resolves when it writes no more. */
  stop() {
    this.#isStopped = true
    return this.#last
  }

  /** The cached copy of a stored message's file. @param {FileRef} file @param {boolean} [thumbnail] */
  get(file, thumbnail) {
    return this.#run(async (folder) => {
      const entry = this.#entries.get(keyOf(file.id, thumbnail))
      const place = entry && (await this.#placeOf(file, Date.now() + this.#device.tokens.ahead_ms))
      if (!entry || !place) return
      const data = await folder.open(entry.name).catch(() => undefined)
      if (data) this.#use(entry, place)
      else await this.#remove(folder, [entry])
      return data
    })
  }

  /**
   * Keeps a file of a stored message, or the sender's own copy.
   * @param {FileRef & { name?: string }} file @param {boolean} thumbnail @param {import('./types.js').FileData} data
   * @param {string} [local] the copy's ID in the outbox
   */
  put(file, thumbnail, data, local) {
    return this.#run(async (folder) => {
      const { id } = file
      const [key, content] = [keyOf(id, thumbnail), await this.#device.platform.content(data)]
      const place = await this.#placeOf(file)
      if (content.size > this.#limit || !(place || local) || this.#device.isFailing) return
      if (!this.#entries.has(key)) {
        let total = [...this.#entries.values()].reduce((sum, { size }) => sum + size, content.size)
        const oldest = [...this.#entries.values()].filter(({ size }) => {
          total -= size
          return total + size > this.#limit
        })
        await this.#remove(folder, oldest)
        const name = key + (thumbnail ? '' : extensionOf(file.name))
        await folder.write(name, content).catch(async (error) => {
          await this.#removeOrphans(folder)
          throw error
        })
        this.#entries.set(key, { id, thumbnail, name, size: content.size, places: [], local })
      }
      this.#use(/** @type {Cached} */ (this.#entries.get(key)), place)
    })
  }

  /** Follows the stored messages. @param {import('./types.js').Changes} changes */
  note({ reset, messages = [], recalled = [], gone = [], settled = [] }) {
    const withFiles = messages.filter(({ files }) => files)
    if (!(reset || withFiles.length || recalled.length || gone.length || settled.length)) return
    const waiting = this.#device.state.fileIds()
    this.#run(async (folder) => {
      for (const { conversation, seq, files = [] } of withFiles)
        for (const key of files.flatMap(({ id }) => [keyOf(id), keyOf(id, true)])) {
          const places = this.#entries.get(key)?.places
          if (!places || places.some((place) => isSamePlace(place, { conversation, seq }))) continue
          places.push({ conversation, seq })
          this.#isChanged = true
        }
      const ids = new Set([...gone, ...recalled.map(({ conversation }) => conversation)])
      await this.#sweep(folder, waiting, ({ conversation }) => reset || ids.has(conversation))
    })
  }

  /** Makes room in a full store. */
  clear() {
    return this.#run((folder) => this.#remove(folder, [...this.#entries.values()]))
  }

  /** A failure costs only a download. @template T @param {(folder: import('./types.js').Folder) => Promise<T>} operation */
  #run(operation) {
    const folder = this.#folder
    if (!folder || this.#isStopped) return Promise.resolve(undefined)
    const run = async () => {
      const value = await operation(folder)
      // Once for a whole burst, such as a screen of pictures.
      if (this.#isChanged && this.#last === result) await this.#save(folder)
      return value
    }
    /** @type {Promise<T | undefined>} */
    const result = this.#last.then(run).catch(() => undefined)
    this.#last = result
    return result
  }

  /** @param {import('./types.js').Folder} folder */
  async #load(folder) {
    const { platform } = this.#device
    const names = await folder.list()
    const read = async () => JSON.parse(platform.decode(await bytesOf(platform, await folder.open(INDEX))))
    /** @type {Cached[]} */
    const listed = names.includes(INDEX) ? await read().catch(() => []) : []
    for (const entry of listed)
      if (names.includes(entry.name)) this.#entries.set(keyOf(entry.id, entry.thumbnail), entry)
    if (names.length) await this.#removeOrphans(folder)
  }

  /**
   * Removes the files that have no message any more.
   * @param {import('./types.js').Folder} folder @param {Set<string>} waiting as of the last noted changes
   * @param {(place: Place) => unknown} isInDoubt
   */
  async #sweep(folder, waiting, isInDoubt) {
    const unused = []
    for (const entry of this.#entries.values()) {
      const { id, local } = entry
      for (const place of entry.places.filter(isInDoubt))
        if (!(await this.#placeOf({ id, ...place }))) entry.places.splice(entry.places.indexOf(place), 1)
      if (!entry.places.length && !waiting.has(id) && !(local && waiting.has(local))) unused.push(entry)
    }
    await this.#remove(folder, unused)
  }

  /** Where a file's message is, if that is stored. @param {FileRef} file @param {number} [now] it must not have expired by then */
  async #placeOf({ id, conversation, seq }, now = 0) {
    if (!conversation || !seq) return
    const [message] = await this.#device.page(conversation, seq + 1, 1)
    const hasFile = message?.seq === seq && message.files?.some((file) => file.id === id)
    if (hasFile && !hasExpired(message, now)) return { conversation, seq }
  }

  /** @param {Cached} entry @param {Place} [place] */
  #use(entry, place) {
    const key = keyOf(entry.id, entry.thumbnail)
    this.#isChanged = true
    this.#entries.delete(key)
    this.#entries.set(key, entry)
    if (place && !entry.places.some((known) => isSamePlace(known, place))) entry.places.push(place)
  }

  /** @param {import('./types.js').Folder} folder @param {Cached[]} entries */
  async #remove(folder, entries) {
    if (!entries.length) return
    for (const { id, thumbnail } of entries) this.#entries.delete(keyOf(id, thumbnail))
    this.#isChanged = true
    await this.#removeOrphans(folder)
  }

  /** A folder may keep a file in parts, whose names add a dot and a number. @param {import('./types.js').Folder} folder */
  async #removeOrphans(folder) {
    const names = new Set([...this.#entries.values()].map(({ name }) => name))
    if (names.size) names.add(INDEX)
    for (const name of await folder.list())
      if (!names.has(name) && !names.has(name.replace(/\.\d+$/, ''))) await folder.remove(name)
  }

  /** @param {import('./types.js').Folder} folder */
  async #save(folder) {
    const { platform } = this.#device
    this.#isChanged = false
    const text = JSON.stringify([...this.#entries.values()])
    if (this.#entries.size)
      await folder.write(INDEX, await platform.content(platform.encode(text))).catch(() => {})
  }
}
