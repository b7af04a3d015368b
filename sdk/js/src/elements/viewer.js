// The pictures of a message at full size, one at a time, in a dialog.

import { iconButton } from './controls.js'
import { el } from './dom.js'
import { fileName } from './file-words.js'
import { loadImage } from './picture.js'
import { h, render } from './render.js'
import { Zoom } from './zoom.js'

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
  const slide = el('div', { class: 'slide', role: 'group', tabIndex: 0 })
  /** @type {HTMLElement | undefined} */
  let download
  const draw = () =>
    render(content, [
      slide,
      h(
        'div',
        { class: 'pager' },
        pictures.length > 1 && iconButton('back', say('previousPicture'), () => advance(-1)),
        pictures.length > 1 &&
          h('span', { role: 'status' }, say('pictureOf', { n: at + 1, total: pictures.length })),
        pictures.length > 1 && iconButton('next', say('nextPicture'), () => advance(1)),
        iconButton('minus', say('zoomOut'), () => zoom.out(), {
          'aria-disabled': zoom.factor === 1 && 'true',
        }),
        iconButton('plus', say('zoomIn'), () => zoom.in(), { 'aria-disabled': !zoom.canGrow && 'true' }),
      ),
      download,
    ])
  const zoom = new Zoom(slide, draw)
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
      draw()
    })
    dialog.querySelector('h2')?.replaceChildren(image.alt)
    slide.ariaLabel = image.alt
    slide.replaceChildren(preview, image)
    download = link(whileShown)
    zoom.show(image)
    draw()
  }
  advance(0)
  dialog.addEventListener('close', release)

  const right = getComputedStyle(dialog).direction === 'rtl' ? -1 : 1
  /** Arrow keys and swipes move an enlarged picture. */
  const mayTurn = () => pictures.length > 1 && zoom.factor === 1
  let start = 0
  dialog.onkeydown = ({ key, target, ctrlKey, metaKey }) => {
    if (ctrlKey || metaKey) return
    if (key === '+' || key === '=') zoom.in()
    if (key === '-') zoom.out()
    if (key.startsWith('Arrow') && zoom.factor > 1) slide.focus()
    const step = { ArrowLeft: -right, ArrowRight: right }[key]
    // Ignore the keys on the link, which would be replaced and lose the focus.
    if (step && mayTurn() && !(target instanceof HTMLAnchorElement)) advance(step)
  }
  content.onpointerdown = ({ x }) => (start = x)
  content.onpointerup = ({ x, pointerType }) => {
    if (mayTurn() && pointerType !== 'mouse' && Math.abs(start - x) > SWIPE)
      advance(Math.sign(start - x) * right)
  }
  return dialog
}
