// Downloads for platforms that cannot stream a response. A file is fetched in `Range` requests, each retried
// separately.

import { downloadFields } from './attachments.js'
import { RoostError } from './errors.js'
import { Files } from './files.js'
import { HttpError } from './http.js'
import { isLocal } from './local-files.js'

/**
 * @typedef {import('./types.js').DownloadOptions} DownloadOptions
 * @typedef {import('./types.js').FileRef} FileRef
 */

/** Sizes of a range, in bytes. */
const [MIN_CHUNK, FIRST_CHUNK, MAX_CHUNK] = [2 ** 14, 2 ** 18, 2 ** 22]
/** The range size doubles after a request that took less than this many milliseconds. */
const QUICK_MS = 1_000

export class MobileFiles extends Files {
  /** @override @param {FileRef} file @param {DownloadOptions} [options] */
  async bytes(file, options) {
    if (isLocal(file)) return (await this.previews.read(file, options?.thumbnail)).bytes
    let bytes = new Uint8Array(0)
    await this.ranges(
      file,
      options,
      (response) => response.arrayBuffer(),
      (chunk, offset, total) => {
        if (!offset) bytes = new Uint8Array(Math.max(total, chunk.byteLength))
        bytes.set(new Uint8Array(chunk), offset)
      },
    )
    return bytes
  }

  /** Not available: the platform has no `ReadableStream`. @override @returns {Promise<never>} */
  async stream() {
    throw new TypeError('this platform has no streams: use `bytes` or `url`')
  }

  /**
   * Downloads a file range by range, and calls `onChunk` for each. For an empty file, `onChunk` may never be called.
   * @protected
   * @template {ArrayBuffer | Blob} T
   * @param {FileRef} file
   * @param {DownloadOptions | undefined} options
   * @param {(response: Response) => Promise<T>} read
   * @param {(chunk: T, offset: number, total: number) => unknown} onChunk must start over whenever `offset` is 0
   * @returns {Promise<string>} the type that nodes serve it as
   */
  async ranges(file, { thumbnail, signal } = {}, read, onChunk) {
    const { http } = this
    const { id, ...scope } = downloadFields(file, thumbnail)
    const query = Object.entries(scope).flatMap(([name, value]) =>
      value === undefined ? [] : `${name}=${encodeURIComponent(value)}`,
    )
    const path = `/v1/files/${encodeURIComponent(id)}?${query.join('&')}`
    let [offset, total, size, type] = [0, Infinity, FIRST_CHUNK, '']

    const next = async () => {
      const began = http.platform.now()
      const headers = { range: `bytes=${offset}-${offset + size - 1}` }
      const { response, within, end } = await http.open(path, { headers }, signal)
      const chunk = await within(read(response)).finally(end)
      if (http.platform.now() - began < QUICK_MS) size = Math.min(MAX_CHUNK, 2 * size)
      type = response.headers.get('content-type') ?? ''
      const length = 'size' in chunk ? chunk.size : chunk.byteLength
      // A proxy may ignore the range.
      if (response.status !== 206) return { chunk, length, start: 0, all: length }
      const [, start, all] =
        /^bytes (\d+)-\d+\/(\d+)$/.exec(response.headers.get('content-range') ?? '') ?? []
      if (Number(start) !== offset || !length)
        throw new RoostError(
          'internal',
          'the response has no valid Content-Range; a proxy may have changed it',
        )
      return { chunk, length, start: offset, all: Number(all) }
    }
    const failed = (/** @type {RoostError} */ error) => {
      if (error.code === 'lost') size = Math.max(MIN_CHUNK, size / 4)
    }

    while (offset < total) {
      const range = await http.persist(next, signal, failed).catch((error) => {
        // An empty file has no range.
        if (offset || !(error instanceof HttpError && error.status === 416)) throw error
      })
      if (!range) break
      total = range.all
      offset = range.start + range.length
      await onChunk(range.chunk, range.start, total)
    }
    return type
  }
}
