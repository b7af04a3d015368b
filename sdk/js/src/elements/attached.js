// Renders a message's attachments as pictures, media players and download links.

import { isLocal } from '../local-files.js'
import { el, icon } from './dom.js'
import { fileName, isVoice, kindOf, sizeOf } from './file-words.js'
import { picture } from './picture.js'
import { player } from './player.js'
import { durationOf } from './time.js'
import { openViewer } from './viewer.js'

/**
 * @typedef {import('../types.js').Attachment} Attachment
 * @typedef {import('./context.js').Context} Context
 * @typedef {(show: import('../urls.js').Watcher['listener'], thumbnail?: boolean) => () => void} WatchUrl follows one file's URL
 */

export class AttachmentsView {
  #key = ''
  /** @type {HTMLElement | undefined} */
  #element
  /** @type {HTMLDialogElement | undefined} */
  #viewer
  /** @type {(() => void)[]} */
  #stops = []
  #context

  /** @param {Context} context */
  constructor(context) {
    this.#context = context
  }

  /** Whether one of its pictures is shown at full size. */
  get isOpen() {
    return Boolean(this.#viewer?.open)
  }

  /**
   * Returns the attachments' element, which is reused while the message has the same files.
   * @param {import('../types.js').Message} message
   */
  draw({ files = [], seq }) {
    const { locale, say } = this.#context
    const key = files.length
      ? JSON.stringify([seq, locale, say('openPicture', { name: '' }), files.map(({ id }) => id)])
      : ''
    if (key !== this.#key) {
      this.close()
      this.#key = key
      this.#element = key ? this.#create(files, seq > 0) : undefined
    }
    return this.#element
  }

  /** Closes the viewer, and stops renewing the signed URLs. */
  close() {
    this.#viewer?.close()
    for (const stop of this.#stops.splice(0)) stop()
  }

  /** @param {Attachment[]} files @param {boolean} isSent */
  #create(files, isSent) {
    const context = this.#context
    /** @type {import('./viewer.js').Picture[]} */
    const pictures = []
    const others = []
    // Reuse the players, so that audio keeps playing when a pending message becomes a sent one.
    const players = [...(this.#element?.querySelectorAll('audio') ?? [])]
    for (const file of files) {
      const kind = kindOf(file)
      const { files: source, uploads } = context.client
      /** @type {WatchUrl} */
      const watch = (show, thumbnail) => {
        // Request no URL for an unsent upload, since sending the message would invalidate it.
        const stop =
          isSent || (isLocal(file) && kind === 'audio')
            ? source.watchUrl(file, show, { thumbnail })
            : () => {}
        this.#stops.push(stop)
        return stop
      }
      if (kind === 'picture')
        pictures.push({
          local: isSent ? undefined : isLocal(file) ? source.blob(file, file) : context.uploaded.get(file.id),
          cached: isSent && file.thumbnail ? () => source.cached?.(file, file) : undefined,
          file,
          watch,
          small: el('img', { alt: '', draggable: false }),
          link: (watchUrl) => downloadLink(context, file, watchUrl),
        })
      else {
        const [media, line] = [
          kind !== 'file' &&
            player(context, kind, file, watch, kind === 'audio' ? players.shift() : undefined),
          downloadLink(context, file, watch),
        ]
        if (media && isVoice(context.say, file)) {
          // The link remains for a recording that is gone, or that this browser cannot play.
          line.hidden = true
          watch((url) => (line.hidden &&= Boolean(url)))
          for (const type of ['error', 'loadedmetadata'])
            media.addEventListener(type, () => (line.hidden = !media.error))
        }
        others.push(el('div', {}, media, line))
      }
      if (!isLocal(file)) continue
      const bar = el('progress', {
        ariaLabel: context.say('uploading', { name: fileName(context.say, file) }),
      })
      this.#stops.push(uploads.subscribe((parts) => (bar.value = parts[file.id] ?? 0)))
      others.push(bar)
    }
    const isGallery = pictures.length > 1
    const tiles = pictures.map((item, at) =>
      picture(context, item, isGallery, () => {
        this.#viewer = openViewer(context, pictures, at)
      }),
    )
    const preview = isGallery
      ? el('div', { class: 'gallery', part: 'gallery', 'data-rest': tiles.length % 3 }, ...tiles)
      : tiles[0]
    return el('div', { class: 'files' }, preview, ...others)
  }
}

/** @param {Context} context @param {Attachment} file @param {WatchUrl} watch */
function downloadLink(context, file, watch) {
  const details = [file.duration_ms && durationOf(context, file.duration_ms), sizeOf(context.say, file.size)]
    .filter(Boolean)
    .join(' · ')
  const detail = el('span', { class: 'file-size' }, details)
  // Use a new tab: browsers ignore `download` for another node's origin, and would navigate away.
  const node = el(
    'a',
    { class: 'file', download: '', target: '_blank', rel: 'noopener' },
    icon('file'),
    el('span', { class: 'file-name', dir: 'auto' }, fileName(context.say, file)),
    ' ',
    detail,
  )
  watch((url, waiting) => {
    const request = waiting?.request
    if (url || request) node.href = url ?? '#'
    else node.removeAttribute('href')
    node.onclick = (event) => {
      if (request) event.preventDefault()
      request?.()
    }
    node.classList.toggle('waiting-file', Boolean(waiting))
    const note = waiting && `${details} · ${context.say(request ? 'fileOnRequest' : 'fileWaiting')}`
    detail.textContent = url ? details : (note ?? context.say('unavailable'))
  })
  return node
}
