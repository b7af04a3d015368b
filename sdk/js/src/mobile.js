// Platform code shared by WeChat mini programs and React Native: polyfills (UTF-8, base64, URLs) and the local store's
// setup.

import { KeyValueStore } from './key-value-store.js'
import { randomId } from './random.js'

/**
 * @typedef {import('./platform.js').Platform} Platform
 * @typedef {import('./roost.js').Options & { nodes: string[], storageLimit?: number }} MobileOptions
 *   `storageLimit` is the size of what is stored, in bytes: 4,000,000 by default
 */

const BASE64 = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/'
const ADDRESS = /^(?:(http|ws)(s?):\/\/)?(\[[\da-f:.]+\]|[^\s/:?#@[\]]+)(?::(\d{1,5}))?(\/[^\s?#]*)?$/i

/** Media types by extension, for the files whose picker names none. @type {Map<string, string>} */
const TYPES = new Map([
  ['jpg', 'image/jpeg'],
  ['mp3', 'audio/mpeg'],
  ['m4a', 'audio/mp4'],
  ['mov', 'video/quicktime'],
  ['pdf', 'application/pdf'],
  ['txt', 'text/plain'],
])
for (const type of [
  'image/jpeg',
  'image/png',
  'image/gif',
  'image/webp',
  'image/heic',
  'audio/aac',
  'audio/wav',
  'video/mp4',
])
  TYPES.set(type.split('/')[1], type)

/** Encodes text as UTF-8. @param {string} text */
export function encode(text) {
  const bytes = new Uint8Array(3 * text.length)
  let length = 0
  for (const char of text) {
    let code = /** @type {number} */ (char.codePointAt(0))
    // A lone surrogate becomes U+FFFD.
    if (code >> 11 === 0x1b) code = 0xfffd
    const more = code < 0x80 ? 0 : code < 0x800 ? 1 : code < 0x10000 ? 2 : 3
    bytes[length++] = [0, 0xc0, 0xe0, 0xf0][more] | (code >> (6 * more))
    for (let left = more - 1; left >= 0; left--) bytes[length++] = 0x80 | ((code >> (6 * left)) & 63)
  }
  return bytes.subarray(0, length)
}

/** Decodes UTF-8. An incomplete character becomes U+FFFD. @param {Uint8Array} bytes */
export function decode(bytes) {
  let text = ''
  for (let at = 0; at < bytes.length;) {
    const first = bytes[at++]
    let more = first < 0xc0 ? 0 : first < 0xe0 ? 1 : first < 0xf0 ? 2 : 3
    let code = more ? first & (63 >> more) : first < 0x80 ? first : 0xfffd
    for (; more && bytes[at] >> 6 === 2; more--) code = (code << 6) | (bytes[at++] & 63)
    text += String.fromCodePoint(more || code > 0x10ffff ? 0xfffd : code)
  }
  return text
}

/** @param {Uint8Array} bytes one for each character */
function toBinary(bytes) {
  let text = ''
  for (let at = 0; at < bytes.length; at += 4_096)
    text += Reflect.apply(String.fromCharCode, null, bytes.subarray(at, at + 4_096))
  return text
}

const DIGITS = Array.from({ length: 128 }, (_, code) => BASE64.indexOf(String.fromCharCode(code)))

/** @param {string} base64 */
export function fromBase64(base64) {
  let [end, length, bits, count] = [base64.length, 0, 0, 0]
  while (base64[end - 1] === '=') end--
  const bytes = new Uint8Array(Math.floor((end * 3) / 4))
  for (let at = 0; at < end; at++) {
    const digit = DIGITS[base64.charCodeAt(at)]
    if (!(digit >= 0)) throw new TypeError('not base64')
    bits = (bits << 6) | digit
    count += 6
    if (count < 8) continue
    count -= 8
    bytes[length++] = bits >> count
  }
  return bytes
}

/** @param {Uint8Array} bytes */
export function toBase64(bytes) {
  const codes = new Uint8Array(4 * Math.ceil(bytes.length / 3)).fill('='.charCodeAt(0))
  for (let at = 0, length = 0; at < bytes.length; at += 3) {
    const bits = (bytes[at] << 16) | (bytes[at + 1] << 8) | bytes[at + 2]
    for (let digit = 0; digit < 4 && at + digit <= bytes.length; digit++)
      codes[length++] = BASE64.charCodeAt((bits >> (18 - 6 * digit)) & 63)
  }
  return toBinary(codes)
}

/** @param {string} base64 */
export const atob = (base64) => toBinary(fromBase64(base64))

/** @param {string} binary */
export const btoa = (binary) => toBase64(Uint8Array.from(binary, (char) => char.charCodeAt(0)))

/** Converts a node's address to an HTTP base URL. @param {string} node `host:port` or a URL */
export function base(node) {
  const [, , secure = '', host, port, path = ''] = ADDRESS.exec(node) ?? []
  if (!node || !host || Number(port) > 65_535) throw new TypeError(`not a node's address: ${node}`)
  // WeChat refuses a default port, unless it was registered with the domain.
  const isDefault = !port || Number(port) === (secure ? 443 : 80)
  return `http${secure}://${host}${isDefault ? '' : `:${port}`}`.toLowerCase() + path.replace(/\/$/, '')
}

/**
 * Wraps an `ArrayBuffer` or typed array as upload content. Returns `undefined` for anything else.
 * @param {unknown} data @returns {import('./platform.js').Content | undefined}
 */
export function inMemory(data) {
  // Buffers from the platform's own functions may belong to another realm, where `instanceof` fails.
  const isBuffer = Object.prototype.toString.call(data) === '[object ArrayBuffer]'
  if (!isBuffer && !ArrayBuffer.isView(data)) return
  const view = ArrayBuffer.isView(data) ? data : new Uint8Array(/** @type {ArrayBuffer} */ (data))
  // Copy the bytes, as a `Blob` would.
  const bytes = new Uint8Array(view.buffer, view.byteOffset, view.byteLength).slice()
  return {
    size: bytes.length,
    type: '',
    slice: (start, end) => ({ arrayBuffer: async () => bytes.slice(start, end).buffer }),
  }
}

/** Extracts the path, name and media type from a file picker's result. @param {import('./types.js').LocalFile} file */
export function pickedFileInfo(file) {
  const path = file?.uri ?? file?.tempFilePath ?? file?.path
  if (!path)
    throw new TypeError(
      'a file is an object with a uri, path or tempFilePath, an ArrayBuffer or a typed array',
    )
  const name = file.name ?? file.fileName ?? path.slice(path.lastIndexOf('/') + 1)
  // Some pickers' `type` is only "image" or "video".
  const declaredType = [file.mimeType, file.type].find((type) => type?.includes('/'))
  return { path, name, type: declaredType ?? TYPES.get(/\.(\w+)$/.exec(name.toLowerCase())?.[1] ?? '') ?? '' }
}

/**
 * The parts of a platform that need no native function but the storage.
 * @param {MobileOptions} options
 * @param {import('./key-value-pages.js').KeyValueStorage} storage
 * @param {Pick<Platform, 'getRandomValues'> & { ready?: Promise<unknown> }} random
 * @param {(name: string) => import('./types.js').Folder} folderOf where a store keeps its outbox's files, and under another name its media
 */
export function mobile({ nodes, storageLimit: limit }, storage, random, folderOf) {
  if (!Array.isArray(nodes) || !nodes.length)
    throw new TypeError('which nodes? Pass their addresses as `nodes`')

  const newDevice = () => Promise.resolve(random.ready).then(() => randomId(random))
  /** @param {string} name @param {import('./platform.js').StoreEvents} events */
  const create = (name, events) =>
    new KeyValueStore(storage, name, {
      newDevice,
      events,
      limit,
      folder: folderOf(name),
      media: folderOf(`media/${name}`),
    })
  /** @type {Platform['open']} */
  const open = async (name, events) => create(name, events)
  /** @type {Platform['borrow']} */
  const borrow = async (name, taken) => {
    const { exists, holder } = await KeyValueStore.find(storage, name)
    return holder || !exists ? { holder } : { store: create(name, { gone: taken, damaged() {} }) }
  }
  const { getRandomValues } = random
  return { open, borrow, logouts: storage, getRandomValues, encode, decode, atob, btoa, base }
}
