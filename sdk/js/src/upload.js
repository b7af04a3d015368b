// An upload from start to end: what is known of the file, its thumbnail, its bytes, and the cleanup after a failure.

import { ANY_TYPE } from './attachments.js'
import { unlessAborted } from './http.js'
import { tell } from './live.js'
import { examine } from './media.js'
import { randomId } from './random.js'
import { Tus } from './tus.js'

/** How long a failed upload waits for its deletion, in milliseconds. That goes on in the background. */
const CLEANUP_MS = 2_000

/**
 * @param {import('./http.js').Http} http
 * @param {import('./types.js').FileData} data
 * @param {import('./types.js').UploadOptions} options
 * @returns {Promise<import('./types.js').Attachment>}
 */
export async function upload(http, data, options) {
  const blob = blobOf(data)
  const { signal, onProgress, client_id = randomId() } = options
  const name = options.name ?? /** @type {Partial<File>} */ (blob).name ?? ''
  const content_type = options.content_type || blob.type || ANY_TYPE
  signal?.throwIfAborted()
  const found = await unlessAborted(examine(blob, content_type, options.thumbnail === undefined), signal)
  const { width, height } = options.width === undefined && options.height === undefined ? found : options
  const { duration_ms = found.duration_ms, thumbnail = found.thumbnail } = options
  const known = Object.entries({ width, height, duration_ms }).flatMap(([name, value]) =>
    value === undefined ? [] : [[name, Math.round(value)]],
  )
  const about = { name, content_type, ...Object.fromEntries(known) }
  const report = (/** @type {import('./types.js').Progress} */ progress) => {
    if (onProgress) tell(onProgress, progress)
  }

  /** @type {Tus | undefined} */
  let small
  /** @type {Tus | undefined} */
  let file
  try {
    if (thumbnail) {
      small = new Tus(http, thumbnail, { content_type: thumbnail.type, client_id: thumbnailId(client_id) })
      await small.run(signal, ({ error }) => error && report({ sent: 0, total: blob.size, error }))
    }
    file = new Tus(http, blob, { ...about, client_id, thumbnail: small?.id })
    await file.run(signal, report)
    signal?.throwIfAborted()
    return { id: file.id, ...about, size: blob.size, ...(small && { thumbnail: true }) }
  } catch (error) {
    // Only a caller who chose the client ID can resume.
    if (signal?.aborted || !options.client_id || !file?.id) await briefly(remove(file, small))
    throw error
  }
}

/** @param {import('./types.js').FileData} data */
function blobOf(data) {
  if (data instanceof ArrayBuffer || ArrayBuffer.isView(data))
    return new Blob([/** @type {BlobPart} */ (data)])
  if (typeof data?.arrayBuffer === 'function') return data
  throw new TypeError('a file is a Blob, an ArrayBuffer or a typed array')
}

/** A thumbnail's client ID: a hash (FNV-1a) of its file's, which may already have the greatest length. @param {string} client_id */
function thumbnailId(client_id) {
  let hash = 0xcbf29ce484222325n
  for (const byte of new TextEncoder().encode(client_id))
    hash = BigInt.asUintN(64, (hash ^ BigInt(byte)) * 0x100000001b3n)
  return `thumbnail-${hash.toString(16)}`
}

/** @param {Tus} [file] @param {Tus} [thumbnail] */
async function remove(file, thumbnail) {
  await file?.remove().catch(() => {})
  // A file that exists holds its thumbnail, and takes it along.
  if (!file?.id) await thumbnail?.remove().catch(() => {})
}

/** @param {Promise<void>} work */
const briefly = (work) => unlessAborted(work, AbortSignal.timeout(CLEANUP_MS)).catch(() => {})
