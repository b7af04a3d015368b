// A virtualized list of items with consecutive sequence numbers, such as a user's queue or a conversation's
// messages, newest first. Only the visible rows are fetched, so the cost does not depend on the list's length.
//
//   const list = new SequenceList({ label, empty, height, load, draw, press })
//   list.show({ head: 1, tail: 48_211 })          again whenever the tail has grown
//   list.scrollToSeq(1_200)

import { Rows } from '../../sdk/elements/rows.js'
import { el } from '../shared/dom.js'
import { errorNotice } from './parts.js'

/** How many sequence numbers are fetched together. */
const CHUNK = 100
/** How many chunks are cached. Evicted ones are fetched again when needed. */
const MAX_CACHED_CHUNKS = 60
/** Browsers limit an element's height to about 16 million pixels. `scrollToSeq` reaches the rows beyond this limit. */
const MAX_ROWS = 250_000

/**
 * @template {{ seq: number }} Item
 * @typedef {{
 *   label: string,
 *   empty: string,
 *   height: number,
 *   load: (after: number, limit: number) => Promise<{ items: Item[], more: boolean }>,
 *   draw: (seq: number, item: Item | 'loading' | 'gone') => Node[],
 *   press: (item: Item) => void,
 * }} Options
 */

/** @template {{ seq: number }} Item */
export class SequenceList {
  element = el('div', { class: 'rows', role: 'listbox', tabIndex: -1 })
  #empty = el('p', { class: 'nothing', hidden: true })
  node = el('div', { class: 'list' }, this.element, this.#empty)
  #head = 1
  /** The newest sequence number; -1 until it is known. */
  #tail = -1
  /** The highest number in the list. */
  #top = -1
  /** @type {Map<number, Map<number, Item>>} */
  #chunks = new Map()
  /** The most recently requested chunk. Chunks that were only scrolled past are not loaded. */
  #requestedChunk = -1
  #busy = false

  /** @param {Options<Item>} options */
  constructor(options) {
    this.options = options
    this.element.ariaLabel = options.label
    this.#empty.textContent = options.empty
    this.rows = new Rows(this.element, {
      height: options.height,
      key: String,
      draw: (/** @type {number} */ seq, node) => this.#draw(seq, node),
      press: (seq) => {
        const item = this.#item(seq)
        if (typeof item === 'object') options.press(item)
      },
    })
  }

  /** @param {{ head: number, tail: number }} range */
  show({ head, tail }) {
    if (head === this.#head && tail === this.#tail) return
    const wasAtTail = this.#top === this.#tail
    const added = tail - this.#tail
    this.#invalidate(Math.min(this.#tail, tail))
    this.#head = head
    this.#tail = tail
    if (!wasAtTail) return
    // If the user has scrolled down, keep their position when rows are added above.
    const isScrolled = this.element.scrollTop > this.options.height
    this.#showRowsFrom(tail)
    if (isScrolled) this.element.scrollTop += added * this.options.height
  }

  /** Refetches the rows on the screen, which stay until then, and forgets the others. */
  async reload() {
    const { scrollTop, clientHeight } = this.element
    const seqAt = (/** @type {number} */ y) => Math.max(1, this.#top - Math.floor(y / this.options.height))
    const numbers = [...new Set([scrollTop, scrollTop + clientHeight].map((y) => chunkOf(seqAt(y))))]
    const tail = this.#tail
    const fresh = await Promise.all(
      numbers.map((number) => this.#fetch(number * CHUNK, (number + 1) * CHUNK)),
    )
    if (tail !== this.#tail) return
    const text = (/** @type {Map<number, Item> | undefined} */ chunk) => JSON.stringify([...(chunk ?? [])])
    const hasChanged = numbers.some((number, index) => text(this.#chunks.get(number)) !== text(fresh[index]))
    this.#chunks = new Map(numbers.map((number, index) => [number, fresh[index]]))
    if (hasChanged) this.rows.refresh()
  }

  /** @param {number} seq */
  scrollToSeq(seq) {
    const to = Math.max(this.#head, Math.min(this.#tail, seq))
    if (to > this.#top || to <= this.#top - MAX_ROWS)
      this.#showRowsFrom(Math.min(this.#tail, to + MAX_ROWS / 2))
    this.element.scrollTop = (this.#top - to) * this.options.height
  }

  /** @param {number} top */
  #showRowsFrom(top) {
    this.#top = top
    const length = Math.max(0, Math.min(MAX_ROWS, top - this.#head + 1))
    this.#empty.hidden = length > 0
    this.element.hidden = !length
    this.rows.show(Array.from({ length }, (_, index) => top - index))
  }

  /** @param {number} seq */
  #invalidate(seq) {
    this.#chunks.delete(chunkOf(seq))
  }

  /** @param {number} seq @returns {Item | 'loading' | 'gone'} */
  #item(seq) {
    const items = this.#chunks.get(chunkOf(seq))
    return items ? (items.get(seq) ?? 'gone') : 'loading'
  }

  /** @param {number} seq @param {HTMLElement} node */
  #draw(seq, node) {
    const item = this.#item(seq)
    node.className = 'entry'
    node.replaceChildren(...this.options.draw(seq, item))
    if (item !== 'loading') return
    this.#requestedChunk = chunkOf(seq)
    if (!this.#busy) this.#load()
  }

  async #load() {
    this.#busy = true
    // Let all rows of this render make their requests first. The last one wins.
    await Promise.resolve()
    while (this.#requestedChunk >= 0) {
      const number = this.#requestedChunk
      this.#requestedChunk = -1
      try {
        this.#chunks.set(number, await this.#fetch(number * CHUNK, (number + 1) * CHUNK))
        if (this.#chunks.size > MAX_CACHED_CHUNKS) this.#chunks.delete([...this.#chunks.keys()][0])
        this.node.querySelector('.trouble')?.remove()
        // Visible rows that still lack their content request it again.
        this.rows.refresh()
      } catch (error) {
        this.#requestedChunk = -1
        this.node.querySelector('.trouble')?.remove()
        this.node.prepend(errorNotice(error, () => this.rows.refresh()))
      }
    }
    this.#busy = false
  }

  /** @param {number} after @param {number} last */
  async #fetch(after, last) {
    /** @type {Map<number, Item>} */
    const items = new Map()
    for (let from = Math.max(after, this.#head - 1); from < last;) {
      const page = await this.options.load(from, last - from)
      for (const item of page.items) if (item.seq <= last) items.set(item.seq, item)
      if (!page.more || !page.items.length) break
      from = page.items[page.items.length - 1].seq
    }
    return items
  }
}

/** @param {number} seq */
const chunkOf = (seq) => Math.floor((seq - 1) / CHUNK)
