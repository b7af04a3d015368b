// A resumable upload with the tus 1.0 protocol. The upload's URL is valid at every node, so any request can fail over.

import { RoostError } from './errors.js'
import { HttpError, throwIfAborted } from './http.js'

/**
 * @typedef {Pick<import('./http.js').Http, 'once' | 'persist' | 'platform'>} Http a client's, or a backend's `Transport`
 * @typedef {import('./types.js').Progress} Progress
 */

const PATH = '/v1/uploads'
const VERSION = { 'tus-resumable': '1.0.0' }

/** Chunk sizes, in bytes. They are powers of two, so that chunks align with the parts in which nodes store a file. */
const [MIN_CHUNK, FIRST_CHUNK, MAX_CHUNK] = [2 ** 14, 2 ** 18, 2 ** 23]
/** The chunk size doubles after a request faster than `QUICK_MS`, and halves after one slower than `SLOW_MS`. */
const [QUICK_MS, SLOW_MS] = [500, 2_000]

/** Deletes an upload, or a file that was never sent. @param {Http} http @param {string} id */
export async function terminate(http, id) {
  const path = `${PATH}/${encodeURIComponent(id)}`
  await http
    .persist(() => http.once(path, { method: 'DELETE', headers: VERSION }))
    .catch((error) => {
      if (error.code !== 'not_found') throw error
    })
}

export class Tus {
  /** The file's ID; empty until the upload is created. */
  id = ''
  #http
  #blob
  #metadata
  /** The bytes that the cluster has committed. */
  #offset = 0
  /** Whether a response was lost, so that the server's offset may be ahead of `#offset`. */
  #isOffsetUncertain = false
  #chunk = FIRST_CHUNK
  #largest = MAX_CHUNK

  /** @param {Http} http @param {import('./platform.js').Content} blob @param {Record<string, string | number | undefined>} metadata with a `client_id` */
  constructor(http, blob, metadata) {
    this.#http = http
    this.#blob = blob
    this.#metadata = Object.entries(metadata)
      .flatMap(([name, value = '']) =>
        value === '' ? [] : `${name} ${base64(String(value), http.platform)}`,
      )
      .join()
  }

  /**
   * Creates or resumes the upload, and sends the remaining bytes.
   * @param {AbortSignal} [signal] @param {(progress: Progress) => void} [report]
   */
  async run(signal, report) {
    const total = this.#blob.size
    const notify = (/** @type {RoostError | undefined} */ error) =>
      report?.({ sent: this.#offset, total, ...(error && { error }) })
    do {
      await this.#http.persist(() => (this.id ? this.#append(signal) : this.#create(signal)), signal, notify)
      notify(undefined)
    } while (this.#offset < total)
  }

  /** Deletes the upload from the cluster. */
  async remove() {
    // If the creation's response was lost, repeating it with the same client ID returns the upload's ID.
    if (!this.id && this.#isOffsetUncertain) await this.#http.persist(() => this.#create())
    if (this.id) await terminate(this.#http, this.id)
  }

  /** @param {AbortSignal} [signal] */
  async #create(signal) {
    const headers = {
      ...VERSION,
      'upload-length': String(this.#blob.size),
      'upload-metadata': this.#metadata,
    }
    throwIfAborted(signal)
    this.#isOffsetUncertain = true
    const response = await this.#http.once(PATH, { method: 'POST', headers }, signal).catch((error) => {
      if (error instanceof HttpError && !error.retry) this.#isOffsetUncertain = false
      throw error
    })
    this.id = response.headers.get('location')?.split('/').pop() ?? ''
    if (!this.id) throw malformed('Location')
    this.#updateOffset(response)
  }

  /**
   * Sends the next chunk. After a lost response it first checks the server's offset, and returns if that has moved.
   * @param {AbortSignal} [signal]
   */
  async #append(signal) {
    const [path, offset] = [`${PATH}/${this.id}`, this.#offset]
    if (this.#isOffsetUncertain) {
      this.#updateOffset(await this.#http.once(path, { method: 'HEAD', headers: VERSION }, signal))
      if (this.#offset !== offset) return
    }
    // Read here: `fetch` would report an unreadable file as a network failure, which is retried.
    const body = await this.#blob.slice(offset, offset - (offset % this.#chunk) + this.#chunk).arrayBuffer()
    const headers = {
      ...VERSION,
      'content-type': 'application/offset+octet-stream',
      'upload-offset': String(offset),
    }
    const began = this.#http.platform.now()
    this.#isOffsetUncertain = true
    try {
      this.#updateOffset(await this.#http.once(path, { method: 'PATCH', headers, body }, signal))
    } catch (error) {
      if (error instanceof HttpError) this.#refused(error)
      else this.#resize(1 / 4)
      throw error
    }
    const took = this.#http.platform.now() - began
    this.#resize(took < QUICK_MS ? 2 : took > SLOW_MS ? 1 / 2 : 1)
  }

  /** Marks an error as retryable if another offset or a smaller chunk can succeed. @param {HttpError} error */
  #refused(error) {
    // An interrupted request was committed meanwhile.
    if (error.status === 409) error.retry = true
    // The nodes accepted the file's length, so this is a proxy's limit for one request.
    if (error.status === 413 && this.#chunk > MIN_CHUNK) {
      this.#chunk = this.#largest = this.#chunk / 2
      error.retry = true
    }
  }

  /** @param {number} factor */
  #resize(factor) {
    this.#chunk = Math.max(MIN_CHUNK, Math.min(this.#largest, this.#chunk * factor))
  }

  /** @param {{ headers: Headers }} response */
  #updateOffset({ headers }) {
    const offset = Number(headers.get('upload-offset') ?? Number.NaN)
    if (!(offset >= 0 && offset <= this.#blob.size)) throw malformed('Upload-Offset')
    this.#offset = offset
    this.#isOffsetUncertain = false
  }
}

/** @param {string} header */
const malformed = (header) =>
  new RoostError('internal', `the response has no valid ${header}; a proxy may have removed it`)

/** @param {string} text @param {import('./platform.js').Platform} platform */
const base64 = (text, { btoa, encode }) =>
  btoa(Array.from(encode(text), (byte) => String.fromCharCode(byte)).join(''))
