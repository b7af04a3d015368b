// Renders an image attachment as a thumbnail, and reserves its space before it loads.

import { el } from './dom.js'
import { fileName } from './file-words.js'

/**
 * @typedef {import('../types.js').Attachment} Attachment
 * @typedef {import('./context.js').Context} Context
 * @typedef {import('./attached.js').WatchUrl} Watch
 */

/** The longest and the shortest side of a picture in a message, in pixels. */
const [MAX_SIDE, MIN_SIDE] = [280, 48]
/** Retry delays for a failed image, in milliseconds. A load may fail because nodes limit each user's transfers. */
const RETRY_DELAYS_MS = [300, 1_500]
/** A larger GIF is animated only in the viewer. */
const ANIMATED_BYTES = 5 * 2 ** 20

/**
 * Sizes an element from the uploader's dimensions, which are untrusted and so are clamped.
 * @param {HTMLElement} node @param {Attachment} file
 */
export function reserveSpace(node, { width = 0, height = 0 }) {
  const sides = width && height ? [width, height] : [MAX_SIDE, (MAX_SIDE * 3) / 4]
  const scale = Math.min(1, MAX_SIDE / Math.max(...sides))
  const [boxWidth, boxHeight] = sides.map((side) => Math.max(MIN_SIDE, Math.round(side * scale)))
  node.style.width = `${boxWidth}px`
  node.style.aspectRatio = `${boxWidth} / ${boxHeight}`
}

/**
 * @param {Context} context
 * @param {import('./viewer.js').Picture} shown its link stands in for a picture that does not load
 * @param {boolean} isTile a gallery sizes it
 * @param {() => void} open
 */
export function picture(context, { file, small: image, watch, link, local, cached }, isTile, open) {
  const name = fileName(context.say, file)
  const isGif = /^image\/gif/i.test(file.content_type)
  const isAnimated = isGif && file.size <= ANIMATED_BYTES && !matchMedia('(prefers-reduced-motion)').matches
  const button = el(
    'button',
    {
      class: 'picture',
      'data-badge': isGif && context.say('gif'),
      type: 'button',
      ariaLabel: context.say('openPicture', { name }),
      disabled: Boolean(local),
    },
    local ? localPicture(local) : image,
  )
  const element = el('div', {}, button)
  if (!isTile) reserveSpace(button, file)
  const showCached = (/** @type {{ bytes: Uint8Array<ArrayBuffer> }} */ { bytes }) =>
    image.naturalWidth || button.replaceChildren(localPicture(new Blob([bytes])))
  // Online, this only fills the cache.
  const isOffline = context.client.status.value.state !== 'online'
  cached?.()?.then(
    (found) => isOffline && showCached(found),
    () => {},
  )
  /** @type {HTMLElement | undefined} */
  let fallback
  loadImage(
    image,
    (show) => watch(show, file.thumbnail && !isAnimated),
    (isLoaded) => {
      if (isLoaded && !local && !image.parentNode) button.replaceChildren(image)
      if (!isLoaded) fallback ??= link(watch)
      const shown = isLoaded || !fallback ? button : fallback
      if (shown.parentNode) return
      shown.tabIndex = /** @type {HTMLElement} */ (element.firstChild).tabIndex
      element.replaceChildren(shown)
    },
  )
  button.onclick = open
  return element
}

/** Draws a picture that is on this device. An object URL would need an exception in the page's Content-Security-Policy. @param {Blob | Promise<Blob>} content */
export function localPicture(content) {
  const canvas = el('canvas', { class: 'local', width: 0, height: 0 })
  const draw = async () => {
    const bitmap = await createImageBitmap(await content)
    const scale = Math.min(1, (2 * MAX_SIDE) / Math.max(bitmap.width, bitmap.height))
    const [width, height] = [bitmap.width, bitmap.height].map((side) => Math.ceil(side * scale))
    Object.assign(canvas, { width, height }).getContext('2d')?.drawImage(bitmap, 0, 0, width, height)
    bitmap.close()
  }
  draw().catch(() => {})
  return canvas
}

/**
 * Loads an image with retries, following renewed URLs until one has loaded.
 * @param {HTMLImageElement} image @param {Watch} watch @param {(isLoaded: boolean) => void} onSettled
 */
export function loadImage(image, watch, onSettled) {
  let tries = 0
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  let timer
  const stop = watch((url) => {
    clearTimeout(timer)
    tries = 0
    if (url) image.src = url
    else onSettled(false)
  })
  image.onload = () => {
    stop()
    image.classList.add('loaded')
    image.style.setProperty('--_ratio', String(image.naturalWidth / image.naturalHeight || 1))
    onSettled(true)
  }
  image.onerror = () => {
    const retry = () => image.isConnected && image.setAttribute('src', image.src)
    if (tries < RETRY_DELAYS_MS.length) timer = setTimeout(retry, RETRY_DELAYS_MS[tries++])
    else onSettled(false)
  }
}
