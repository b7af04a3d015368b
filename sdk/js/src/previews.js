// The content and URLs of the outbox's local files, for showing a message before it is sent.

import { ANY_TYPE } from './attachments.js'
import { bytesOf, openCopy } from './local-files.js'

/** Media types whose object URL cannot run a script. */
const SAFE_TYPE = /^(image|audio|video)\/[\w-]+(?=;|$)/i

/** @param {string} type */
export const safe = (type) => SAFE_TYPE.exec(type)?.[0] ?? ANY_TYPE

export class Previews {
  /** @type {Map<string, { id: string, url: Promise<string> }>} */
  #urls = new Map()
  #device

  /** @param {import('./device.js').Device} device */
  constructor(device) {
    this.#device = device
  }

  /** @param {{ id: string }} file @param {boolean} [thumbnail] */
  async read(file, thumbnail) {
    const { data, type } = await openCopy(this.#device, file, thumbnail)
    return { bytes: await bytesOf(this.#device.platform, data), type: safe(type) }
  }

  /** @param {{ id: string }} file @param {boolean} [thumbnail] */
  async blob(file, thumbnail) {
    const { bytes, type } = await this.read(file, thumbnail)
    return new Blob([bytes], { type })
  }

  /** Valid while the file is in the outbox. @param {{ id: string }} file @param {boolean} [thumbnail] */
  url(file, thumbnail) {
    const { localUrl } = this.#device.platform
    const key = `${file.id} ${thumbnail}`
    const url =
      this.#urls.get(key)?.url ??
      (localUrl
        ? openCopy(this.#device, file, thumbnail).then(({ data, type }) => localUrl(data, safe(type)))
        : this.blob(file, thumbnail).then((blob) => URL.createObjectURL(blob)))
    this.#urls.set(key, { id: file.id, url })
    return url
  }

  /** Frees the URLs of files that have left the outbox, or all. */
  release(all = false) {
    if (!this.#urls.size) return
    const { state, platform } = this.#device
    const waiting = state.fileIds()
    for (const [key, { id, url }] of this.#urls) {
      if (!all && waiting.has(id)) continue
      this.#urls.delete(key)
      if (!platform.localUrl)
        url.then(
          (url) => URL.revokeObjectURL(url),
          () => {},
        )
    }
  }
}
