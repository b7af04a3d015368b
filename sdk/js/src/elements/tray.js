// The files of the message that is being written, for each conversation: their uploads, and what went wrong.

import { el, hasFocus, icon } from './dom.js'
import { size } from './file.js'
import { fileName, whyNotUploaded } from './file-words.js'
import { withoutLocation } from './location.js'

/**
 * @typedef {import('../types.js').Attachment} Attachment
 * @typedef {import('./words.js').Say} Say
 * @typedef {{ uploads: Upload[], problems: ((say: Say) => string)[] }} Draft each problem is put into words when it is shown
 */

/** The protocol's limit for a message. */
const MOST = 10

const tooMany = (/** @type {Say} */ say) => say('tooMany', { n: MOST })
const stillUploading = (/** @type {Say} */ say) => say('stillUploading')

/** One file's row. */
class Upload {
  aborter = new AbortController()
  /** @type {Attachment | undefined} */
  uploaded
  waits = false
  name = el('span', { class: 'file-name', dir: 'auto' })
  state = el('span', { class: 'file-size' })
  bar = el('progress')
  button = el('button', { class: 'icon-button', type: 'button' }, icon('close', 16))
  element = el('li', {}, icon('file', 18), this.name, this.state, this.bar, this.button)

  /** @param {File} file */
  constructor(file) {
    this.file = file
  }

  /** @param {Say} say */
  describe(say) {
    const name = fileName(say, this.file)
    this.name.textContent = name
    this.state.textContent = this.waits ? say('uploadWaits') : size(this.file.size)
    this.bar.hidden = Boolean(this.uploaded)
    this.bar.ariaLabel = say('uploading', { name })
    this.button.ariaLabel = this.button.title = say(this.uploaded ? 'removeFile' : 'cancelUpload', { name })
  }
}

export class Tray {
  /** @type {Map<string, Draft>} */
  #drafts = new Map()
  /** @type {Draft} */
  #draft = { uploads: [], problems: [] }
  #list = el('ul')
  #problems = el('div', { role: 'alert' })
  element = el('div', { class: 'tray' }, this.#problems, this.#list)

  /**
   * @param {import('./context.js').Context} context
   * @param {{ changed: () => void, leave: () => void }} composer `leave` takes the focus from a row that goes
   */
  constructor(context, composer) {
    this.context = context
    this.composer = composer
  }

  get count() {
    return this.#draft.uploads.length
  }

  /** Shows another conversation's files. Uploads go on meanwhile. @param {string} key */
  open(key) {
    this.#draft = this.#drafts.get(key) ?? { uploads: [], problems: [] }
    this.#drafts.set(key, this.#draft)
    this.draw()
  }

  /** Cancels the uploads of all conversations. */
  close() {
    for (const { uploads } of this.#drafts.values())
      for (const { aborter, uploaded } of uploads) if (!uploaded) aborter.abort()
  }

  /** @param {File[]} files */
  add(files) {
    const room = MOST - this.count
    this.#draft.problems = files.length > room ? [tooMany] : []
    for (const file of files.slice(0, room)) this.#upload(this.#draft, file)
    this.#changed()
  }

  /** Hands over the files; or none, and says why, while some are uploading. @returns {Attachment[] | undefined} */
  take() {
    const draft = this.#draft
    const files = draft.uploads.flatMap(({ uploaded }) => uploaded ?? [])
    const isReady = files.length === draft.uploads.length
    if (isReady) Object.assign(draft, { uploads: [], problems: [] })
    else if (!draft.problems.includes(stillUploading)) draft.problems.push(stillUploading)
    this.#changed()
    return isReady ? files : undefined
  }

  /** @param {Draft} draft @param {File} file */
  async #upload(draft, file) {
    const upload = new Upload(file)
    const { signal } = upload.aborter
    const remove = () => {
      if (hasFocus(upload.element)) this.composer.leave()
      draft.uploads = draft.uploads.filter((other) => other !== upload)
    }
    upload.button.onclick = () => {
      upload.aborter.abort()
      // What is not deleted now is deleted after a day.
      if (upload.uploaded) this.context.client.files.delete(upload.uploaded).catch(() => {})
      remove()
      draft.problems = []
      this.#changed()
    }
    draft.uploads.push(upload)
    try {
      const content =
        this.context.host.attribute('photo-location') === 'keep' ? file : await withoutLocation(file)
      upload.uploaded = await this.context.client.files.upload(content, {
        signal,
        onProgress: ({ sent, total, error }) => {
          upload.bar.value = total ? sent / total : 1
          upload.waits = Boolean(error)
          upload.describe(this.context.say)
        },
      })
    } catch (error) {
      if (signal.aborted) return
      remove()
      draft.problems.push((say) => whyNotUploaded(say, file, /** @type {Error} */ (error)))
    }
    if (draft.uploads.every(({ uploaded }) => uploaded))
      draft.problems = draft.problems.filter((problem) => problem !== stillUploading)
    this.#changed()
  }

  #changed() {
    this.draw()
    this.composer.changed()
  }

  draw() {
    const { uploads, problems } = this.#draft
    const rows = uploads.map(({ element }) => element)
    for (const upload of uploads) upload.describe(this.context.say)
    // Rows that stay are not moved, so that they keep the focus.
    for (const row of this.#list.querySelectorAll('li')) if (!rows.includes(row)) row.remove()
    this.#list.append(...rows.filter((row) => !row.parentNode))
    this.#list.hidden = !rows.length
    this.#list.ariaLabel = this.context.say('attached')
    const texts = problems.map((problem) => problem(this.context.say))
    // Screen readers say an alert again each time that it is written.
    if (texts.join('') !== this.#problems.textContent)
      this.#problems.replaceChildren(...texts.map((text) => el('p', {}, text)))
  }
}
