// A virtualized list with a fixed row height: only the rows near the viewport are rendered.
//
//   const rows = new Rows(element, { height: 64, key: (row) => row.id, draw: (row, node) => { … } })
//   rows.show(items)
//
// `element` scrolls, and has the role that fits (`listbox`, `list`, …). `draw` gets the row's element, a new
// and empty one the first time, and is called again when the item is another object. Arrow keys, Home, End
// and Page keys move the focus; give `press` to know about Enter and clicks.

import { el, hasFocus } from './dom.js'

/** How many rows to render beyond each edge, so that fast scrolling shows no gap. */
const OVERSCAN_ROWS = 6

/** @template Item */
export class Rows {
  /** @type {Item[]} */
  #items = []
  /** The rendered rows, by key. @type {Map<string, { node: HTMLElement, item: Item | undefined, index: number }>} */
  #drawn = new Map()
  #canvas = el('div', { role: 'presentation' })
  /** The key of the row that is the list's tab stop. */
  #tabStop = ''

  /**
   * @param {HTMLElement} element
   * @param {object} options
   * @param {number} options.height of a row, in pixels
   * @param {(item: Item) => string} options.key
   * @param {(item: Item, node: HTMLElement) => void} options.draw
   * @param {(item: Item) => void} [options.press]
   * @param {string} [options.role] of each row
   */
  constructor(element, options) {
    this.element = element
    this.options = options
    this.#canvas.style.position = 'relative'
    element.append(this.#canvas)
    element.addEventListener('scroll', () => this.#draw(), { passive: true })
    element.addEventListener('keydown', (event) => this.#onKeyDown(event))
    // A screen reader can focus a row directly.
    element.addEventListener('focusin', ({ target }) => {
      for (const [id, { node }] of this.#drawn) if (node === target) this.#tabStop = id
    })
    new ResizeObserver(() => this.#draw()).observe(element)
  }

  /** @param {Item[]} items in their order */
  show(items) {
    this.#items = items
    if (this.#index(this.#tabStop) < 0) this.#tabStop = items[0] ? this.options.key(items[0]) : ''
    this.#canvas.style.height = `${items.length * this.options.height}px`
    this.#draw()
  }

  /** Redraws the rendered rows, such as after a language change. */
  refresh() {
    for (const row of this.#drawn.values()) row.item = undefined
    this.#draw()
  }

  /** Focuses a row, by default the tab stop. Returns whether a row has the focus. @param {number} [index] */
  focus(index = Math.max(0, this.#index(this.#tabStop))) {
    this.#focus(index)
    return hasFocus(this.element)
  }

  #draw() {
    const { height, key, draw, press, role = 'option' } = this.options
    const { scrollTop, clientHeight } = this.element
    const first = Math.max(0, Math.floor(scrollTop / height) - OVERSCAN_ROWS)
    const last = Math.min(this.#items.length, Math.ceil((scrollTop + clientHeight) / height) + OVERSCAN_ROWS)
    const visible = new Map(this.#items.slice(first, last).map((item, index) => [key(item), first + index]))
    for (const [id, { node }] of this.#drawn) {
      if (visible.has(id)) continue
      // Keep the focused row, even off screen.
      const index = hasFocus(node) ? this.#index(id) : -1
      if (index >= 0) visible.set(id, index)
      else {
        node.remove()
        this.#drawn.delete(id)
      }
    }
    // The tab stop must be a rendered row. A hidden list keeps its tab stop.
    if (clientHeight && visible.size && !visible.has(this.#tabStop))
      this.#tabStop = key(this.#items[Math.min(last - 1, Math.ceil(scrollTop / height))])
    for (const [id, index] of visible) {
      const item = this.#items[index]
      let row = this.#drawn.get(id)
      if (!row) {
        const node = el('div', { role })
        node.style.position = 'absolute'
        node.style.inset = '0 0 auto'
        node.style.height = `${height}px`
        row = { node, item: undefined, index: -1 }
        this.#drawn.set(id, row)
        this.#canvas.append(node)
      }
      const { node } = row
      if (row.index !== index) node.style.transform = `translateY(${index * height}px)`
      if (row.item !== item) draw(item, node)
      if (press) node.onclick = () => this.#press(index)
      node.tabIndex = id === this.#tabStop ? 0 : -1
      node.ariaPosInSet = String(index + 1)
      node.ariaSetSize = String(this.#items.length)
      row.item = item
      row.index = index
    }
    this.#sort()
  }

  /**
   * Puts the rows in DOM order, which screen readers follow. The focused row is not moved, since it would lose the
   * focus.
   */
  #sort() {
    const rows = [...this.#drawn.values()].sort((a, b) => b.index - a.index)
    /** @type {HTMLElement | null} */
    let below = null
    for (const { node } of rows) {
      if (node.nextSibling !== below && !hasFocus(node)) this.#canvas.insertBefore(node, below)
      below = node
    }
  }

  /** @param {string} id */
  #index(id) {
    return this.#items.findIndex((item) => this.options.key(item) === id)
  }

  /** @param {number} index */
  #press(index) {
    this.#focus(index)
    this.options.press?.(this.#items[index])
  }

  /** @param {number} index */
  #focus(index) {
    const { height, key } = this.options
    const item = this.#items[index]
    if (!item) return
    this.#tabStop = key(item)
    const { scrollTop, clientHeight } = this.element
    if (index * height < scrollTop) this.element.scrollTop = index * height
    else if ((index + 1) * height > scrollTop + clientHeight)
      this.element.scrollTop = (index + 1) * height - clientHeight
    this.#draw()
    this.#drawn.get(this.#tabStop)?.node.focus({ preventScroll: true })
  }

  /** @param {KeyboardEvent} event */
  #onKeyDown(event) {
    const current = this.#index(this.#tabStop)
    const page = Math.max(1, Math.floor(this.element.clientHeight / this.options.height) - 1)
    /** @type {Record<string, number>} */
    const moves = { ArrowDown: 1, ArrowUp: -1, PageDown: page, PageUp: -page, Home: -current, End: Infinity }
    if (event.key === 'Enter' || event.key === ' ') {
      if (!this.options.press || event.target !== this.#drawn.get(this.#tabStop)?.node) return
      this.options.press(this.#items[current])
    } else if (event.key in moves) {
      this.#focus(Math.max(0, Math.min(this.#items.length - 1, current + moves[event.key])))
    } else return
    event.preventDefault()
  }
}
