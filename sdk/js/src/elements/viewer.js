// The pictures of a message at full size, one at a time, in a dialog.

import { iconButton } from './controls.js'
import { el } from './dom.js'
import { fileName } from './file-words.js'
import { loadImage } from './picture.js'
import { h, render } from './render.js'

/**
 * @typedef {import('./attached.js').WatchUrl} Watch
 * @typedef {{ file: import('../types.js').Attachment, small: HTMLImageElement, cached?: () => Promise<{ bytes: Uint8Array<ArrayBuffer> }> | undefined, local?: Blob | Promise<Blob>, watch: Watch, link: (watch: Watch) => HTMLElement }} Picture
 */

/** The swipe distance that changes the picture, in pixels. */
const SWIPE = 50

/** @param {import('./context.js').Context} context @param {Picture[]} pictures @param {number} first */
export function openViewer(context, pictures, first) {
  const { say } = context
  const content = el('div', { class: 'stack viewer' })
  const dialog = context.dialog('', content)
  dialog.classList.add('full')
  /** @type {(() => void)[]} */
  const stops = []
  const release = () => {
    for (const stop of stops.splice(0)) stop()
  }
  let at = first
  const advance = (/** @type {number} */ step) => {
    release()
    at = (at + step + pictures.length) % pictures.length
    const { file, small, watch, link } = pictures[at]
    /** @type {Watch} */
    const whileShown = (show) => {
      const stop = watch(show)
      stops.push(stop)
      return stop
    }
    // Copy the loaded thumbnail to a canvas, since its URL may have expired.
    const preview = el('canvas', { width: small.naturalWidth, height: small.naturalHeight })
    if (small.naturalWidth) preview.getContext('2d')?.drawImage(small, 0, 0)
    const image = el('img', { alt: fileName(say, file), hidden: true, draggable: false })
    loadImage(image, whileShown, (isLoaded) => {
      image.hidden = !isLoaded
      preview.hidden = isLoaded
    })
    dialog.querySelector('h2')?.replaceChildren(image.alt)
    render(content, [
      h('div', { class: 'slide' }, preview, image),
      pictures.length > 1 &&
        h(
          'div',
          { class: 'pager' },
          iconButton('back', say('previousPicture'), () => advance(-1)),
          h('span', { role: 'status' }, say('pictureOf', { n: at + 1, total: pictures.length })),
          iconButton('next', say('nextPicture'), () => advance(1)),
        ),
      link(whileShown),
    ])
  }
  advance(0)
  dialog.addEventListener('close', release)
  if (pictures.length < 2) return dialog

  const right = getComputedStyle(dialog).direction === 'rtl' ? -1 : 1
  let start = 0
  dialog.onkeydown = ({ key, target }) => {
    const step = { ArrowLeft: -right, ArrowRight: right }[key]
    // Ignore the keys on the link, which would be replaced and lose the focus.
    if (step && !(target instanceof HTMLAnchorElement)) advance(step)
  }
  content.onpointerdown = ({ x }) => (start = x)
  content.onpointerup = ({ x, pointerType }) => {
    if (pointerType !== 'mouse' && Math.abs(start - x) > SWIPE) advance(Math.sign(start - x) * right)
  }
  return dialog
}
