// Enlarges the picture in the viewer. Its frame then scrolls, by touch, wheel, keys or dragging.

/** The factor of one step. */
const STEP = 2
/** The greatest enlargement: of the picture's own pixels, or of a small picture's fitted size. */
const MAX_SCALE = 4
/** How far the mouse may move during a click, in pixels. */
const CLICK_SLOP = 4

export class Zoom {
  /** Relative to the size that fits the frame. */
  factor = 1
  #frame
  #changed
  /** @type {HTMLImageElement | undefined} */
  #image

  /** @param {HTMLElement} frame @param {() => void} changed */
  constructor(frame, changed) {
    this.#frame = frame
    this.#changed = changed
    let dragged = 0
    frame.onpointerdown = () => {
      dragged = 0
    }
    frame.onpointermove = ({ pointerType, buttons, movementX, movementY }) => {
      if (pointerType !== 'mouse' || !buttons) return
      dragged += Math.hypot(movementX, movementY)
      frame.scrollBy(-movementX, -movementY)
    }
    frame.onclick = (event) => {
      if (dragged <= CLICK_SLOP) this.#set(this.factor > 1 ? 1 : this.#firstStep, event)
    }
  }

  /** @param {HTMLImageElement} image the next one, which begins fitted */
  show(image) {
    this.#image = image
    this.factor = 1
    this.#frame.classList.remove('zoomed')
  }

  get canGrow() {
    return this.factor < this.#most
  }

  in() {
    this.#set(this.factor > 1 ? this.factor * STEP : this.#firstStep)
  }

  out() {
    this.#set(this.factor > this.#firstStep ? this.factor / STEP : 1)
  }

  /** The scale at which the picture fits. It is `Infinity` until that is loaded. */
  get #fit() {
    const { naturalWidth = 0, naturalHeight = 0 } = this.#image ?? {}
    return Math.min(this.#frame.offsetWidth / naturalWidth, this.#frame.offsetHeight / naturalHeight)
  }

  get #most() {
    return Number.isFinite(this.#fit) ? MAX_SCALE / Math.min(1, this.#fit) : 1
  }

  /** A long picture fills the frame's other side at once, up to its own size. */
  get #firstStep() {
    const { naturalWidth = 0, naturalHeight = 0 } = this.#image ?? {}
    const cover = Math.max(this.#frame.offsetWidth / naturalWidth, this.#frame.offsetHeight / naturalHeight)
    return Math.max(STEP, Math.min(1, cover) / this.#fit || 0)
  }

  /** @param {number} wanted @param {{ x: number, y: number }} [point] in the window, which stays in place; by default the middle */
  #set(wanted, point) {
    const [frame, image] = [this.#frame, this.#image]
    if (!image?.naturalWidth) return
    const { left, top, width, height } = frame.getBoundingClientRect()
    const { x, y } = point ?? { x: left + width / 2, y: top + height / 2 }
    // Where the point is in the picture, from 0 to 1.
    const [before, scale] = [image.getBoundingClientRect(), this.#fit * this.factor]
    const alongX = 0.5 + (x - before.left - before.width / 2) / (image.naturalWidth * scale)
    const alongY = 0.5 + (y - before.top - before.height / 2) / (image.naturalHeight * scale)
    this.factor = Math.max(1, Math.min(wanted, this.#most))
    frame.classList.toggle('zoomed', this.factor > 1)
    frame.style.setProperty('--_zoomed', `${image.naturalWidth * this.#fit * this.factor}px`)
    const after = image.getBoundingClientRect()
    frame.scrollBy(after.left + alongX * after.width - x, after.top + alongY * after.height - y)
    this.#changed()
  }
}
