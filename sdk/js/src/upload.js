// Runs a whole upload: collects the file's metadata, uploads its thumbnail and content, and cleans up after a failure.

import { ANY_TYPE } from './attachments.js'
import { within } from './backoff.js'
import { throwIfAborted, unlessAborted } from './http.js'
import { tell } from './live.js'
import { randomId } from './random.js'
import { Tus } from './tus.js'

/**
 * How long to wait for a failed upload to be deleted, in milliseconds. The deletion then continues in the background.
 */
const CLEANUP_MS = 2_000

/** An abort reason that keeps the partial upload, so that a call with the same `client_id` can resume it. */
export const PAUSED = 'paused'

/** @typedef {import('./types.js').UploadOptions & { thumbnail_type?: string }} Options */

/** A file's metadata and thumbnail. @param {import('./platform.js').Platform} platform @param {import('./platform.js').Content} blob @param {Options} options */
export async function describe(platform, blob, options, isMeasured = false) {
  const name = options.name ?? blob.name ?? ''
  const content_type = options.content_type || blob.type || ANY_TYPE
  const found =
    isMeasured || (options.duration_ms && /^audio/.test(content_type))
      ? {}
      : await platform.examine(blob, content_type, options.thumbnail === undefined)
  const { width, height } = options.width === undefined && options.height === undefined ? found : options
  const { duration_ms = found.duration_ms, thumbnail: preview = found.thumbnail } = options
  const media = Object.entries({ width, height, duration_ms }).flatMap(([name, value]) =>
    value === undefined ? [] : [[name, Math.round(value)]],
  )
  const thumbnail = preview ? await platform.content(preview) : undefined
  const about = { name, content_type, ...Object.fromEntries(media) }
  return { about, thumbnail, thumbnail_type: options.thumbnail_type ?? thumbnail?.type }
}

/**
 * @param {import('./http.js').Http} http
 * @param {import('./types.js').FileData} data
 * @param {Options} options
 * @param {boolean} [isMeasured] the options have all that is known of the file
 * @returns {Promise<import('./types.js').Attachment>}
 */
export async function upload(http, data, options, isMeasured) {
  const { platform } = http
  const blob = await platform.content(data)
  const { signal, onProgress, client_id = randomId(platform) } = options
  throwIfAborted(signal)
  const { about, thumbnail, thumbnail_type } = await unlessAborted(
    describe(platform, blob, options, isMeasured),
    signal,
  )
  const report = (/** @type {import('./types.js').Progress} */ progress) => {
    if (onProgress) tell(onProgress, progress)
  }

  /** @type {Tus | undefined} */
  let preview
  /** @type {Tus | undefined} */
  let file
  try {
    if (thumbnail) {
      preview = new Tus(http, thumbnail, {
        content_type: thumbnail_type,
        client_id: thumbnailId(platform.encode(client_id)),
      })
      await preview.run(signal, ({ error }) => error && report({ sent: 0, total: blob.size, error }))
    }
    file = new Tus(http, blob, { ...about, client_id, thumbnail: preview?.id })
    await file.run(signal, report)
    throwIfAborted(signal)
    return { id: file.id, ...about, size: blob.size, ...(preview && { thumbnail: true }) }
  } catch (error) {
    if (signal?.reason === PAUSED) throw error
    // Only a caller who chose the client ID can resume.
    if (signal?.aborted || !options.client_id || !file?.id) await within(CLEANUP_MS, remove(file, preview))
    throw error
  }
}

/**
 * Derives a thumbnail's client ID by hashing the file's (64-bit FNV-1a), which may be too long to take a suffix.
 * @param {Uint8Array} client_id
 */
function thumbnailId(client_id) {
  // In two halves, since not every platform has `BigInt`. The prime is 2^40 + 0x1b3.
  let [high, low] = [0xcbf29ce4, 0x84222325]
  for (const byte of client_id) {
    const mixed = (low ^ byte) >>> 0
    high = (high * 0x1b3 + mixed * 2 ** 8 + Math.floor((mixed * 0x1b3) / 2 ** 32)) >>> 0
    low = (mixed * 0x1b3) >>> 0
  }
  return `thumbnail-${high.toString(16)}${low.toString(16).padStart(8, '0')}`
}

/** @param {Tus} [file] @param {Tus} [thumbnail] */
async function remove(file, thumbnail) {
  await file?.remove().catch(() => {})
  // Deleting a created file also deletes its thumbnail.
  if (!file?.id) await thumbnail?.remove().catch(() => {})
}
