// The composer's attachment tray. Files start uploading when they are attached, and on Send the outbox takes over any
// unfinished uploads.

import { randomId } from '../random.js'
import { PAUSED } from '../upload.js'
import { iconButton } from './controls.js'
import { el, icon } from './dom.js'
import { fileName, kindOf, sizeOf, uploadErrorText } from './file-words.js'
import { withoutLocation } from './location.js'
import { loadImage, localPicture } from './picture.js'
import { player } from './player.js'
import { h } from './render.js'

/**
 * @typedef {import('../types.js').Attachment} Attachment
 * @typedef {import('./draft.js').Draft} Draft
 * @typedef {import('./words.js').Say} Say
 * @typedef {object} Upload
 * @property {File} file
 * @property {Promise<File>} content as it is sent
 * @property {{ client_id: string, duration_ms?: number }} options
 * @property {number} position
 * @property {AbortController} aborter
 * @property {Promise<void>} [done]
 * @property {number} [progress]
 * @property {boolean} [isRetrying]
 * @typedef {{ uploads: Set<Upload>, problems: ((say: Say) => string)[] }} Pending problems are translated when they are shown
 */

/** The protocol's limit on the files of one message. */
const MAX_FILES = 10

const tooMany = (/** @type {Say} */ say) => say('tooMany', { n: MAX_FILES })

export class Tray {
  /** Uploads by draft. They continue while another draft is shown. @type {Map<Draft, Pending>} */
  #pending = new Map()
  /** Files keep the order in which they were chosen. @type {WeakMap<Attachment, number>} */
  #positions = new WeakMap()
  #lastPosition = 0
  /** Thumbnails and players. @type {Map<Attachment | Upload, { node: HTMLElement, stop: () => void }>} */
  #previews = new Map()
  #context
  #moveFocus

  /** @param {import('./context.js').Context} context @param {() => void} moveFocus moves the focus away from a row that is being removed */
  constructor(context, moveFocus) {
    this.#context = context
    this.#moveFocus = moveFocus
  }

  /** @param {Draft} draft */
  count(draft) {
    return (draft.value.files?.length ?? 0) + this.#pendingOf(draft).uploads.size
  }

  /** Cancels the uploads of all conversations. */
  close() {
    for (const { uploads } of this.#pending.values()) for (const { aborter } of uploads) aborter.abort()
    this.#keepPreviews([])
  }

  /** Whether `more` additional files fit. If not, shows an error. @param {Draft} draft @param {number} more */
  hasRoom(draft, more) {
    const fits = this.count(draft) + more <= MAX_FILES
    this.#pendingOf(draft).problems = fits ? [] : [tooMany]
    this.#context.changed()
    return fits
  }

  /** @param {Draft} draft @param {File[]} files */
  add(draft, files) {
    const fitting = this.hasRoom(draft, files.length)
      ? files
      : files.slice(0, Math.max(0, MAX_FILES - this.count(draft)))
    for (const file of fitting) this.upload(draft, file)
  }

  /** The draft's files in their order, as `send` takes them. @param {Draft} draft @returns {Promise<Attachment[]>} */
  async files(draft) {
    const { uploads } = this.#pendingOf(draft)
    const all = [
      ...(draft.value.files ?? []).map((file) => ({ position: this.#positionOf(file), file })),
      ...(await Promise.all(
        [...uploads].map(async ({ position, file: { name, size, type }, content, options }) => ({
          position,
          file: { id: '', name, size, content_type: type, ...options, content: await content },
        })),
      )),
    ]
    return all.sort((a, b) => a.position - b.position).map(({ file }) => file)
  }

  /** Leaves the unfinished uploads to the outbox. @param {Draft} draft */
  release(draft) {
    for (const { aborter } of this.#pendingOf(draft).uploads) aborter.abort(PAUSED)
    this.#pending.delete(draft)
  }

  /** @param {Draft} draft @param {File} file @param {number} [duration_ms] of a voice message */
  upload(draft, file, duration_ms) {
    const content =
      this.#context.host.attribute('photo-location') === 'keep'
        ? Promise.resolve(file)
        : withoutLocation(file)
    const options = { client_id: randomId(), ...(duration_ms && { duration_ms }) }
    /** @type {Upload} */
    const upload = { file, content, options, position: ++this.#lastPosition, aborter: new AbortController() }
    upload.done = this.#run(draft, upload)
  }

  /** @param {Draft} draft @param {Upload} upload */
  async #run(draft, upload) {
    const { client, changed, uploaded: recentUploads } = this.#context
    const [pending, { file, options }, { signal }] = [this.#pendingOf(draft), upload, upload.aborter]
    pending.uploads.add(upload)
    changed()
    try {
      const onProgress = (/** @type {import('../types.js').Progress} */ { sent, total, error }) => {
        Object.assign(upload, { progress: total ? sent / total : 1, isRetrying: Boolean(error) })
        changed()
      }
      const uploaded = await client.files.upload(await upload.content, { ...options, signal, onProgress })
      signal.throwIfAborted()
      pending.uploads.delete(upload)
      recentUploads.set(uploaded.id, file)
      for (const id of [...recentUploads.keys()].slice(0, -MAX_FILES)) recentUploads.delete(id)
      this.#positions.set(uploaded, upload.position)
      draft.set({
        files: [...(draft.value.files ?? []), uploaded].sort(
          (a, b) => this.#positionOf(a) - this.#positionOf(b),
        ),
      })
    } catch (error) {
      if (signal.aborted) return
      pending.problems.push((say) => uploadErrorText(say, file, Object(error)))
      // Keep a failed voice message, since there is no other copy. Send retries it.
      if (options.duration_ms) upload.progress = 0
      else pending.uploads.delete(upload)
    } finally {
      changed()
    }
  }

  /** @param {Draft} draft */
  draw(draft) {
    const { say } = this.#context
    const [{ uploads, problems }, { files = [] }] = [this.#pendingOf(draft), draft.value]
    this.#keepPreviews([...files, ...uploads])
    const rows = [
      ...files.map((file) => ({ position: this.#positionOf(file), row: this.#drawFile(draft, file) })),
      ...[...uploads].map((upload) => ({ position: upload.position, row: this.#drawUpload(draft, upload) })),
    ].sort((a, b) => a.position - b.position)
    return h(
      'div',
      { class: 'tray' },
      h('div', { role: 'alert' }, ...problems.map((problem) => h('p', {}, problem(say)))),
      rows.length && h('ul', { 'aria-label': say('attached') }, ...rows.map(({ row }) => row)),
    )
  }

  /** @param {Draft} draft @param {Attachment} file */
  #drawFile(draft, file) {
    const { client, say } = this.#context
    const name = fileName(say, file)
    const remove = () => {
      // If this fails, the server deletes the unused upload after a day.
      client.files.delete(file).catch(() => {})
      draft.set({ files: draft.value.files?.filter((other) => other !== file) })
    }
    return trayRow(
      this.#positionOf(file) || file.id,
      kindOf(file) === 'picture' && this.#thumbnail(file),
      name,
      sizeOf(say, file.size),
      kindOf(file) === 'audio' && this.#player(file),
      iconButton('close', say('removeFile', { name }), () => this.#remove(draft, remove), {
        disabled: draft.isBusy,
      }),
    )
  }

  /** @param {Draft} draft @param {Upload} upload */
  #drawUpload(draft, upload) {
    const { say } = this.#context
    const { file, position, aborter, isRetrying, progress } = upload
    const name = fileName(say, file)
    const cancel = () => {
      aborter.abort()
      this.#pendingOf(draft).uploads.delete(upload)
    }
    return trayRow(
      position,
      kindOf({ content_type: file.type }) === 'picture' && this.#preview(upload, () => localPicture(file)),
      name,
      isRetrying ? say('uploadWaits') : sizeOf(say, file.size),
      h('progress', { value: progress, 'aria-label': say('uploading', { name }) }),
      iconButton('close', say('cancelUpload', { name }), () => this.#remove(draft, cancel), {
        disabled: draft.isBusy,
      }),
    )
  }

  /** @param {Draft} draft @param {() => void} remove */
  #remove(draft, remove) {
    this.#moveFocus()
    remove()
    this.#pendingOf(draft).problems = []
    this.#context.changed()
  }

  /** @param {Attachment} file */
  #player(file) {
    return this.#preview(file, (watch) => player(this.#context, 'audio', file, watch))
  }

  /** @param {Attachment} file */
  #thumbnail(file) {
    return this.#preview(file, (watch) => {
      const content = this.#context.uploaded.get(file.id)
      if (content) return localPicture(content)
      const image = el('img', { class: 'local', alt: '' })
      loadImage(
        image,
        (show) => watch(show, file.thumbnail),
        () => {},
      )
      return image
    })
  }

  /** @param {Attachment | Upload} file @param {(watch: import('./attached.js').WatchUrl) => HTMLElement} create */
  #preview(file, create) {
    if (!this.#previews.has(file)) {
      const { files } = this.#context.client
      let stop = () => {}
      const node = create(
        (show, thumbnail) => (stop = files.watchUrl(/** @type {Attachment} */ (file), show, { thumbnail })),
      )
      this.#previews.set(file, { node, stop })
    }
    return this.#previews.get(file)?.node
  }

  /** @param {(Attachment | Upload)[]} files */
  #keepPreviews(files) {
    for (const [file, { stop }] of this.#previews) {
      if (files.includes(file)) continue
      stop()
      this.#previews.delete(file)
    }
  }

  /** @param {Attachment} file */
  #positionOf(file) {
    return this.#positions.get(file) ?? 0
  }

  /** @param {Draft} draft */
  #pendingOf(draft) {
    const pending = this.#pending.get(draft) ?? { uploads: new Set(), problems: [] }
    this.#pending.set(draft, pending)
    return pending
  }
}

/** @param {string | number} key @param {import('./render.js').Content} thumbnail @param {string} name @param {string} state @param {import('./render.js').Content[]} controls */
const trayRow = (key, thumbnail, name, state, ...controls) =>
  h(
    'li',
    { key: String(key) },
    thumbnail || icon('file', 18),
    h('span', { class: 'file-name', dir: 'auto' }, name),
    h('span', { class: 'file-size' }, state),
    ...controls,
  )
