// The files of the messages that are being written: their uploads, and what went wrong.

import { button, iconButton } from './controls.js'
import { icon } from './dom.js'
import { fileName, kindOf, sizeOf, whyNotUploaded } from './file-words.js'
import { withoutLocation } from './location.js'
import { player } from './player.js'
import { h } from './render.js'

/**
 * @typedef {import('../types.js').Attachment} Attachment
 * @typedef {import('./draft.js').Draft} Draft
 * @typedef {import('./words.js').Say} Say
 * @typedef {{ file: File, turn: number, aborter: AbortController, progress?: number, waits?: boolean, retry?: () => void }} Upload
 * @typedef {{ uploads: Set<Upload>, problems: ((say: Say) => string)[] }} Pending each problem is put into words when it is shown
 */

/** The protocol's limit for a message. */
const MOST = 10

const tooMany = (/** @type {Say} */ say) => say('tooMany', { n: MOST })
const stillUploading = (/** @type {Say} */ say) => say('stillUploading')

export class Tray {
  /** Uploads go on while another draft is shown. @type {Map<Draft, Pending>} */
  #pending = new Map()
  /** Files keep the order in which they were chosen. @type {WeakMap<Attachment, number>} */
  #turns = new WeakMap()
  #turn = 0
  /** For listening to a recording before it is sent. @type {Map<Attachment, { node: HTMLElement, stop: () => void }>} */
  #players = new Map()
  #context
  #leave

  /** @param {import('./context.js').Context} context @param {() => void} leave takes the focus from a row that goes */
  constructor(context, leave) {
    this.#context = context
    this.#leave = leave
  }

  /** @param {Draft} draft */
  count(draft) {
    return (draft.value.files?.length ?? 0) + this.#of(draft).uploads.size
  }

  /** Cancels the uploads of all conversations. */
  close() {
    for (const { uploads } of this.#pending.values()) for (const { aborter } of uploads) aborter.abort()
    this.#keepPlayers([])
  }

  /** Whether so many more files fit. If not, it says so. @param {Draft} draft @param {number} more */
  hasRoom(draft, more) {
    const fits = this.count(draft) + more <= MOST
    this.#of(draft).problems = fits ? [] : [tooMany]
    this.#context.changed()
    return fits
  }

  /** @param {Draft} draft @param {File[]} files */
  add(draft, files) {
    const fitting = this.hasRoom(draft, files.length)
      ? files
      : files.slice(0, Math.max(0, MOST - this.count(draft)))
    for (const file of fitting) this.upload(draft, file)
  }

  /** Whether all files are uploaded. If not, it says so. @param {Draft} draft */
  isReady(draft) {
    const pending = this.#of(draft)
    if (!pending.uploads.size) pending.problems = []
    else if (!pending.problems.includes(stillUploading)) pending.problems.push(stillUploading)
    return !pending.uploads.size
  }

  /** Resolves with whether the file is in the draft. @param {Draft} draft @param {File} file @param {number} [duration_ms] of a voice message */
  async upload(draft, file, duration_ms) {
    const { client, host, changed } = this.#context
    const pending = this.#of(draft)
    /** @type {Upload} */
    const upload = { file, turn: ++this.#turn, aborter: new AbortController() }
    const { signal } = upload.aborter
    pending.uploads.add(upload)
    changed()
    try {
      const content = host.attribute('photo-location') === 'keep' ? file : await withoutLocation(file)
      const onProgress = (/** @type {import('../types.js').Progress} */ { sent, total, error }) => {
        Object.assign(upload, { progress: total ? sent / total : 1, waits: Boolean(error) })
        changed()
      }
      const uploaded = await client.files.upload(content, {
        signal,
        onProgress,
        ...(duration_ms && { duration_ms }),
      })
      signal.throwIfAborted()
      this.#turns.set(uploaded, upload.turn)
      draft.set({
        files: [...(draft.value.files ?? []), uploaded].sort(
          (one, other) => this.#turnOf(one) - this.#turnOf(other),
        ),
      })
      return true
    } catch (error) {
      if (signal.aborted) return false
      pending.problems.push((say) => whyNotUploaded(say, file, /** @type {Error} */ (error)))
      // There is no other copy of a voice message.
      if (duration_ms)
        upload.retry = () => {
          this.#remove(draft, () => pending.uploads.delete(upload))
          this.upload(draft, file, duration_ms)
        }
      return false
    } finally {
      if (!upload.retry) pending.uploads.delete(upload)
      if (!pending.uploads.size)
        pending.problems = pending.problems.filter((problem) => problem !== stillUploading)
      changed()
    }
  }

  /** @param {Draft} draft */
  draw(draft) {
    const { say } = this.#context
    const [{ uploads, problems }, { files = [] }] = [this.#of(draft), draft.value]
    this.#keepPlayers(files)
    const rows = [
      ...files.map((file) => ({ turn: this.#turnOf(file), row: this.#drawFile(draft, file) })),
      ...[...uploads].map((upload) => ({ turn: upload.turn, row: this.#drawUpload(draft, upload) })),
    ].sort((one, other) => one.turn - other.turn)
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
      // What is not deleted now is deleted after a day.
      client.files.delete(file).catch(() => {})
      draft.set({ files: draft.value.files?.filter((other) => other !== file) })
    }
    return line(
      this.#turnOf(file) || file.id,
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
    const { file, turn, aborter, waits, progress, retry } = upload
    const name = fileName(say, file)
    const cancel = () => {
      aborter.abort()
      this.#of(draft).uploads.delete(upload)
    }
    return line(
      turn,
      name,
      waits ? say('uploadWaits') : sizeOf(say, file.size),
      retry
        ? button(say('retry'), retry, { class: 'text-button' })
        : h('progress', { value: progress, 'aria-label': say('uploading', { name }) }),
      iconButton('close', say('cancelUpload', { name }), () => this.#remove(draft, cancel)),
    )
  }

  /** @param {Draft} draft @param {() => void} remove */
  #remove(draft, remove) {
    this.#leave()
    remove()
    this.#of(draft).problems = []
    this.#context.changed()
  }

  /** @param {Attachment} file */
  #player(file) {
    if (!this.#players.has(file)) {
      let stop = () => {}
      const node = player(
        this.#context,
        'audio',
        file,
        (show) => (stop = this.#context.client.files.watchUrl(file, show)),
      )
      this.#players.set(file, { node, stop })
    }
    return this.#players.get(file)?.node
  }

  /** @param {Attachment[]} files */
  #keepPlayers(files) {
    for (const [file, { stop }] of this.#players) {
      if (files.includes(file)) continue
      stop()
      this.#players.delete(file)
    }
  }

  /** @param {Attachment} file */
  #turnOf(file) {
    return this.#turns.get(file) ?? 0
  }

  /** @param {Draft} draft */
  #of(draft) {
    const pending = this.#pending.get(draft) ?? { uploads: new Set(), problems: [] }
    this.#pending.set(draft, pending)
    return pending
  }
}

/** @param {string | number} key @param {string} name @param {string} state @param {import('./render.js').Content[]} controls */
const line = (key, name, state, ...controls) =>
  h(
    'li',
    { key: String(key) },
    icon('file', 18),
    h('span', { class: 'file-name', dir: 'auto' }, name),
    h('span', { class: 'file-size' }, state),
    ...controls,
  )
