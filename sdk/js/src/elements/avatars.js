// Signed URLs for user and group avatars. Only uploaded files are shown, so that no member can make the page load an
// external URL.

import { el } from './dom.js'

/** @typedef {import('../types.js').FileRef} FileRef */

export class Avatars {
  /**
   * URLs by file reference. A URL is empty while it is being signed, or if the file is not readable.
   * @type {Map<string, string>}
   */
  #urls = new Map()
  /** @type {Set<() => void>} */
  #stops = new Set()

  /** @param {import('../roost.js').Roost} client @param {() => void} changed there are new URLs */
  constructor(client, changed) {
    this.client = client
    this.changed = changed
  }

  /** A picture's URL; empty for none. @param {FileRef | undefined} file */
  url(file) {
    if (!file) return ''
    const key = JSON.stringify(file)
    if (!this.#urls.has(key)) {
      this.#urls.set(key, '')
      this.#follow(key, file, true)
    }
    return this.#urls.get(key) ?? ''
  }

  close() {
    for (const stop of this.#stops) stop()
  }

  /** @param {string} key @param {FileRef} file @param {boolean} thumbnail try the thumbnail first; not every picture has one */
  #follow(key, file, thumbnail) {
    /** @type {import('../urls.js').Watcher['listener']} */
    const show = (url, waiting) => {
      this.#urls.set(key, url ?? '')
      this.changed()
      waiting?.request?.()
      if (url || waiting) return
      stop()
      if (thumbnail) this.#follow(key, file, false)
    }
    const stop = this.client.files.watchUrl(file, show, { thumbnail })
    this.#stops.add(stop)
  }
}

/** An avatar image. It has no alt text, since the name is next to it. @param {string} url */
export function avatar(url) {
  if (!url) return ''
  const image = el('img', { class: 'avatar', alt: '', draggable: false, src: url })
  image.onerror = () => image.remove()
  return image
}
