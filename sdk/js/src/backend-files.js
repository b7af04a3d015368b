// Uploads and downloads for the backend client. After a failure, a transfer resumes from its offset at the next node.

import { openAsBlob } from 'node:fs'
import { open, realpath, rename, rm, stat } from 'node:fs/promises'
import { basename, dirname, extname, join } from 'node:path'
import { ANY_TYPE } from './attachments.js'
import { badResponse, path, withQuery } from './backend-http.js'
import { lost } from './errors.js'
import { HttpError, unlessAborted } from './http.js'
import { randomId } from './random.js'
import { Tus } from './tus.js'

/**
 * @typedef {import('./backend-http.js').Transport} Transport
 * @typedef {import('./types.js').FileRef} FileRef
 * @typedef {import('./backend-types.js').ReadOptions} ReadOptions
 * @typedef {import('./backend-types.js').OnProgress} OnProgress
 */

/** How long to wait for a failed upload to be deleted, in milliseconds. */
const CLEANUP_MS = 5_000

/** Media types by extension. @type {Record<string, string>} */
const TYPES = {
  '.avif': 'image/avif',
  '.csv': 'text/csv',
  '.flac': 'audio/flac',
  '.gif': 'image/gif',
  '.jpeg': 'image/jpeg',
  '.jpg': 'image/jpeg',
  '.json': 'application/json',
  '.m4a': 'audio/mp4',
  '.mp3': 'audio/mpeg',
  '.mp4': 'video/mp4',
  '.ogg': 'audio/ogg',
  '.pdf': 'application/pdf',
  '.png': 'image/png',
  '.txt': 'text/plain',
  '.wav': 'audio/wav',
  '.webm': 'video/webm',
  '.webp': 'image/webp',
  '.zip': 'application/zip',
}

/**
 * @param {Transport} transport
 * @param {string | import('./types.js').FileData} source
 * @param {import('./backend-types.js').UploadOptions} options
 * @returns {Promise<import('./types.js').Attachment>}
 */
export async function upload(transport, source, options) {
  const { user, width, height, duration_ms, thumbnail, client_id, onProgress, signal } = options
  const blob = await blobOf(source)
  const name = options.name ?? (typeof source === 'string' ? basename(source) : (Object(source).name ?? ''))
  const content_type = options.content_type || blob.type || TYPES[extname(name).toLowerCase()] || ANY_TYPE
  const media = Object.entries({ width, height, duration_ms }).filter(([, value]) => value !== undefined)
  const attributes = { name, content_type, ...Object.fromEntries(media) }
  const metadata = { ...attributes, thumbnail: thumbnail?.id, client_id: client_id || randomId(), user }
  const tus = new Tus(transport, blob, metadata)
  try {
    await tus.run(signal, ({ sent, total, error }) => error || onProgress?.(sent, total))
    signal?.throwIfAborted()
  } catch (error) {
    // Only a caller who chose the client ID can resume.
    const isAbandoned = signal?.aborted || (!client_id && Object(error).code !== 'unreachable')
    if (isAbandoned) await unlessAborted(tus.remove(), AbortSignal.timeout(CLEANUP_MS)).catch(() => {})
    throw error
  }
  return { id: tus.id, ...attributes, size: blob.size, ...(thumbnail && { thumbnail: true }) }
}

/** @param {string | import('./types.js').FileData} source @returns {Promise<Blob>} */
async function blobOf(source) {
  if (source instanceof Blob) return source
  if (source instanceof ArrayBuffer || ArrayBuffer.isView(source))
    return new Blob([/** @type {BlobPart} */ (source)])
  if (typeof source !== 'string')
    throw new TypeError('a file is a path, a Blob, an ArrayBuffer or a typed array')
  // `openAsBlob` does not say why it fails.
  if (!(await stat(source)).isFile()) throw new TypeError(`${source} is not a regular file`)
  return /** @type {Promise<Blob>} */ (openAsBlob(source))
}

/**
 * Downloads a file in chunks. Resuming is safe because files are immutable.
 * @param {Transport} transport
 * @param {FileRef} file
 * @param {ReadOptions & { start?: number, onProgress?: OnProgress }} options
 * @returns {AsyncGenerator<Uint8Array, void, undefined>}
 */
export async function* downloadChunks(transport, { id, conversation, seq, profile }, options) {
  const { thumbnail, user, signal, onProgress, start = 0 } = options
  if (!Number.isSafeInteger(start) || start < 0) throw new RangeError('`start` is an offset in bytes')
  const query = { conversation, seq, profile, thumbnail: thumbnail || undefined, user }
  const url = withQuery(path('files', id), query)
  /** The file offset of the next byte to yield, the file offset of the current response, and the file's size. */
  let [offset, position, size] = [start, 0, -1]
  /** @type {(import('./http.js').Exchange & { reader?: ReadableStreamDefaultReader<Uint8Array> }) | undefined} */
  let source

  async function resume() {
    const exchange = await transport.open(
      url,
      { headers: offset ? { range: `bytes=${offset}-` } : {} },
      signal,
    )
    const { status, headers, body } = exchange.response
    source = { ...exchange, reader: body?.getReader() }
    // A proxy may ignore the range, or compress the response and drop its length.
    const range = /^bytes (\d+)-\d+\/(\d+)$/.exec(headers.get('content-range') ?? '')
    position = status === 206 ? Number(range?.[1]) : 0
    size = Number(status === 206 ? range?.[2] : (headers.get('content-length') ?? -1))
    if (headers.has('content-encoding')) size = -1
    if (!(position <= offset)) throw badResponse()
  }

  /** Reads the next chunk, or `undefined` at the end of the file. */
  async function next() {
    try {
      if (!source) await resume()
      while (source?.reader) {
        const { done, value } = await source.within(source.reader.read())
        if (done) break
        position += value.length
        if (position > offset) return value.subarray(Math.max(0, value.length - (position - offset)))
      }
      if (position < size) throw lost('the response ended early')
    } catch (error) {
      source?.end()
      source = undefined
      // Nothing is left after the offset.
      if (!(error instanceof HttpError && error.status === 416)) throw error
    }
  }

  try {
    for (;;) {
      const chunk = await transport.persist(next, signal)
      if (!chunk) return
      offset += chunk.length
      yield chunk
      onProgress?.(offset, Math.max(size, offset))
    }
  } finally {
    source?.end()
  }
}

/**
 * Writes a file, which appears or is replaced only once it is complete. Resolves with its size.
 * @param {AsyncIterable<Uint8Array>} content
 * @param {string} destination
 */
export async function save(content, destination) {
  const existing = await stat(destination).catch(() => undefined)
  if (existing && !existing.isFile())
    throw new TypeError(`${destination} is not a regular file: use \`stream\``)
  const target = existing ? await realpath(destination) : destination
  const partial = join(dirname(target), `.roost-${randomId()}.part`)
  const file = await open(partial, 'wx')
  let size = 0
  try {
    if (existing) await file.chmod(existing.mode & 0o777)
    for await (const chunk of content) {
      await file.writeFile(chunk)
      size += chunk.length
    }
    await file.sync()
    await file.close()
    await rename(partial, target)
    return size
  } finally {
    await file.close()
    await rm(partial, { force: true })
  }
}
