// Stores the attachments of unsent messages as base64 chunks in a key-value storage, for platforms without a file
// system.

import { RoostError } from './errors.js'
import { decodeChecked, encodeChecked } from './key-value-pages.js'
import { fromBase64, toBase64 } from './mobile.js'

/** Bytes under one key. A multiple of three, so that the chunks' base64 can be joined. */
const CHUNK = 3 * 2 ** 16

/** @param {import('./key-value-pages.js').KeyValueStorage} storage @param {string} store its name @returns {import('./types.js').Folder} */
export function chunkFolder(storage, store) {
  const prefix = `roost-file/${encodeURIComponent(store)}/`
  return {
    async write(name, content) {
      for (let at = 0; at < content.size; at += CHUNK) {
        const bytes = new Uint8Array(await content.slice(at, at + CHUNK).arrayBuffer())
        await storage.setItem(`${prefix}${name}.${at}`, encodeChecked(toBase64(bytes)))
      }
      await storage.setItem(prefix + name, encodeChecked(content.size))
    },
    async open(name) {
      const read = async (suffix = '') => {
        const value = decodeChecked(await storage.getItem(prefix + name + suffix))
        if (value === undefined) throw new RoostError('unreadable', 'the stored copy of the file is damaged')
        return value
      }
      const size = await read()
      const base64 = async (start = 0, end = size) => {
        let text = ''
        for (let at = start; at < Math.min(end, size); at += CHUNK) text += await read(`.${at}`)
        return text
      }
      const slice = (/** @type {number} */ start, /** @type {number} */ end) => {
        const first = start - (start % CHUNK)
        return {
          arrayBuffer: async () =>
            fromBase64(await base64(first, end)).slice(start - first, end - first).buffer,
        }
      }
      return { size, type: '', slice, base64 }
    },
    list: async () =>
      (await storage.getAllKeys()).flatMap((key) => (key.startsWith(prefix) ? key.slice(prefix.length) : [])),
    remove: async (name) => storage.removeItem(prefix + name),
  }
}
