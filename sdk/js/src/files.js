// `roost.files`: uploads, downloads and signed URLs. Each tab makes its own HTTP requests for them.

import { downloadFields } from './attachments.js'
import { download } from './download.js'
import { RoostError } from './errors.js'
import { unlessAborted } from './http.js'
import { bytesOf, isLocal } from './local-files.js'
import { terminate } from './tus.js'
import { upload } from './upload.js'
import { Urls } from './urls.js'

/**
 * @typedef {import('./types.js').Attachment} Attachment
 * @typedef {import('./types.js').DownloadOptions} DownloadOptions
 * @typedef {import('./types.js').FileRef} FileRef
 */

/** A user's files. Transfers retry and fail over between nodes until they are aborted or the client is closed. */
export class Files {
  #urls
  #device

  /** @param {import('./device.js').Device} device @param {import('./live.js').Live<import('./types.js').Status>} status */
  constructor(device, status) {
    /** Internal to the SDK. */
    this.http = device.http
    /** Internal to the SDK. */
    this.previews = device.previews
    this.#device = device
    this.#urls = new Urls(this.http, this.previews)
    status.subscribe(({ state, address, error }) => {
      if (state === 'online') {
        this.http.follow(address)
        this.#urls.refresh()
      } else if (state === 'closed') {
        this.http.close(new RoostError(error?.code ?? 'closed', error?.message ?? ''))
        this.#urls.close()
      }
    })
  }

  /**
   * Uploads a file, for `send` or as a picture. It is deleted unless it is used within a day.
   * @param {import('./types.js').FileData} data
   * @param {import('./types.js').UploadOptions} [options]
   * @returns {Promise<Attachment>} resolves when a majority of the nodes has stored it
   */
  upload(data, options = {}) {
    return upload(this.http, data, options)
  }

  /** Deletes an uploaded file that was never sent. @param {FileRef} file */
  delete({ id }) {
    return terminate(this.http, id)
  }

  /** Deletes one of the user's uploads wherever it was sent, which frees its quota. @param {FileRef} file */
  async remove({ id }) {
    await this.#call('DELETE', `/v1/files/${encodeURIComponent(id)}`)
  }

  /** The storage used by the user's files, and the quota. @returns {Promise<import('./types.js').FileUsage>} */
  usage() {
    return this.#call('GET', '/v1/file-usage')
  }

  /**
   * A page of the files in the user's quota.
   * @param {{ after?: string | null, limit?: number }} [options] `after` is the previous page's `next`
   * @returns {Promise<{ files: import('./types.js').StoredFile[], more: boolean, next: string | null }>}
   */
  list({ after, limit = 100 } = {}) {
    return this.#call('GET', `/v1/files?limit=${limit}${after ? `&after=${encodeURIComponent(after)}` : ''}`)
  }

  /** @param {string} method @param {string} path */
  async #call(method, path) {
    let attempts = 0
    const attempt = () => {
      attempts++
      return this.http.once(path, { method })
    }
    try {
      return JSON.parse((await this.http.persist(attempt)).body)
    } catch (error) {
      // An earlier attempt, whose response was lost, may have removed the file.
      if (!(method === 'DELETE' && attempts > 1 && Object(error).code === 'not_found')) throw error
    }
  }

  /** A file's content, as it arrives. @param {FileRef} file @param {DownloadOptions} [options] */
  async stream(file, { thumbnail, signal } = {}) {
    if (isLocal(file)) return (await this.previews.blob(file, thumbnail)).stream()
    return (await download(this.http, downloadFields(file, thumbnail), signal)).stream
  }

  /**
   * Downloads a file as a `Blob`. It has the media type that nodes serve, so that its object URL cannot run a script.
   * @param {FileRef} file @param {DownloadOptions} [options]
   */
  async blob(file, { thumbnail, signal } = {}) {
    if (isLocal(file)) return this.previews.blob(file, thumbnail)
    const { stream, type } = await download(this.http, downloadFields(file, thumbnail), signal)
    const [reader, chunks] = [stream.getReader(), /** @type {BlobPart[]} */ ([])]
    for (let next = await reader.read(); !next.done; next = await reader.read()) chunks.push(next.value)
    return new Blob(chunks, { type })
  }

  /** A file's content. @param {FileRef} file @param {DownloadOptions} [options] */
  async bytes(file, options) {
    return new Uint8Array(await (await this.blob(file, options)).arrayBuffer())
  }

  /**
   * A message's file from the device's cache, which also works offline; or else downloaded, and kept there.
   * @param {FileRef & { name?: string }} file @param {DownloadOptions} [options]
   * @returns {Promise<{ bytes: Uint8Array<ArrayBuffer>, path?: string }>} in a mini program with the cached copy's `path`
   */
  async cached(file, options = {}) {
    if (isLocal(file)) return { bytes: await this.bytes(file, options) }
    const wanted = {
      file: { ...downloadFields(file), name: file.name },
      thumbnail: Boolean(options.thumbnail),
    }
    const ask = (/** @type {Uint8Array | undefined} */ bytes) =>
      unlessAborted(this.#device.ask('media', { ...wanted, bytes }), options.signal)
    const found = await ask(undefined)
    const stored = found?.data && (await bytesOf(this.http.platform, found.data).catch(() => undefined))
    if (stored) return { bytes: stored, path: found.data.path }
    const bytes = await this.bytes(file, options)
    return { bytes, path: (await ask(bytes))?.data?.path }
  }

  /** A URL that needs no token, and is valid for three minutes at least. @param {FileRef} file @param {DownloadOptions} [options] */
  url(file, { thumbnail, signal } = {}) {
    return unlessAborted(this.#urls.get(downloadFields(file, thumbnail)), signal)
  }

  /**
   * Calls `listener` with a file's URL, and with a new one before that expires or after its node has failed,
   * until the function that it returns is called. `null` means that the user cannot read the file, or
   * with `waiting` that it has yet to cross a site's link.
   * @param {FileRef} file
   * @param {import('./urls.js').Watcher['listener']} listener
   * @param {{ thumbnail?: boolean }} [options]
   * @returns {() => void}
   */
  watchUrl(file, listener, { thumbnail } = {}) {
    return this.#urls.watch(downloadFields(file, thumbnail), listener)
  }
}
