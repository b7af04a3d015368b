// The pictures of people and groups. Only uploaded files are shown: the page loads nothing from other addresses.

import { pictureFile } from '/sdk/index.js'
import { el } from '../shared/dom.js'
import { profileOf } from './people.js'

export class Avatars {
  /** By file; empty until it is signed, and if it cannot be read. @type {Map<string, string>} */
  #urls = new Map()

  /** @param {import('./lines.js').Steps} lines @param {() => void} changed there are new URLs */
  constructor(lines, changed) {
    this.lines = lines
    this.changed = changed
  }

  /** The URL of a user's picture; empty for none. @param {string} user */
  ofUser(user) {
    return this.#url(pictureFile(profileOf(user).picture, { profile: user }))
  }

  /** The same of a conversation. @param {import('/sdk/index.js').Conversation} row */
  ofConversation(row) {
    return row.with ? this.ofUser(row.with) : this.#url(pictureFile(row.picture, { conversation: row.id }))
  }

  /** @param {import('/sdk/index.js').FileRef | undefined} file */
  #url(file) {
    if (!file) return ''
    const key = JSON.stringify(file)
    if (!this.#urls.has(key)) {
      this.#urls.set(key, '')
      this.#follow(key, file, true)
    }
    return this.#urls.get(key) ?? ''
  }

  /** @param {string} key @param {import('/sdk/index.js').FileRef} file @param {boolean} thumbnail not every picture has one */
  #follow(key, file, thumbnail) {
    const show = (/** @type {string | null} */ url) => {
      this.#urls.set(key, url ?? '')
      this.changed()
      if (url) return
      stop()
      if (thumbnail) this.#follow(key, file, false)
    }
    const stop = this.lines.url(file, show, thumbnail)
  }
}

/** A picture beside a name, which says the same to screen readers. @param {string} url */
export function avatar(url) {
  if (!url) return ''
  const image = el('img', { class: 'avatar', alt: '', draggable: false, src: url })
  image.onerror = () => image.remove()
  return image
}

/** Keeps the picture in `place` up to date, without loading it again. @param {HTMLElement} place @param {string} url */
export function showAvatar(place, url) {
  if (place.dataset.url === url) return
  place.dataset.url = url
  place.hidden = !url
  place.replaceChildren(avatar(url))
}
