// A virtualized message list with variable row heights: only the rows near the viewport are rendered.
//
// The element scrolls with `column-reverse`, so pixel offsets and row indexes ("places") count upwards from the newest
// message. Loading older messages, or correcting the heights of rows above, therefore moves nothing on the screen.

import { el, hasFocus } from './dom.js'

/** How far to render beyond each edge, so that fast scrolling shows no gap. */
const OVERSCAN_PX = 900
/** A row's assumed height until it is measured. */
const ESTIMATED_HEIGHT = 52
/** Within this many pixels of the end, the list scrolls to follow new messages. */
const FOLLOW_THRESHOLD_PX = 48
/** The focusable elements in a row. */
const CONTROLS = 'a, audio, button, video'

/** Whether a row has media that is playing or paused midway. @param {HTMLElement} row */
const isPlaying = (row) =>
  [...row.querySelectorAll('audio'), ...row.querySelectorAll('video')].some(
    ({ paused, ended, currentTime }) => !ended && (!paused || currentTime > 0),
  )

/**
 * @template Item
 * @typedef {{ node: HTMLElement, item: Item, state: string, place: number }} RenderedRow
 */

/** @template Item */
export class VirtualList {
  /** Oldest first. @type {Item[]} */
  #items = []
  /** `#heightSums[n]` is the height of the newest n rows. */
  #heightSums = new Float64Array(1)
  /** @type {Map<string, number>} */
  #heights = new Map()
  /** @type {Map<string, RenderedRow<Item>>} */
  #renderedRows = new Map()
  /** @type {WeakMap<Element, string>} */
  #keys = new WeakMap()
  #canvas = el('div', { class: 'canvas', role: 'presentation' })
  #observer = new ResizeObserver((entries) => {
    if (!this.element.clientHeight) this.#wasHidden = true
    this.#isMeasuring = true
    this.#applyHeights(entries.map(({ target, borderBoxSize }) => [target, borderBoxSize[0].blockSize]))
    if (this.#pendingScroll) this.scrollToItem(this.#pendingScroll.item, { toTop: this.#pendingScroll.toTop })
    this.#isMeasuring = false
  })
  /** True during the observer's callback, in which observing a new row would raise an error on the window. */
  #isMeasuring = false
  /** The rows whose custom content the user has typed in. @type {WeakSet<EventTarget>} */
  #editedRows = new WeakSet()
  /** The key of the row that is the list's tab stop. */
  #tabStop = ''
  /** False while newer items remain to be loaded. */
  #isComplete = true
  /** The scroll distance from the end at the last render. */
  #position = 0
  /** A `scrollToItem` call that is deferred until the list is visible. @type {{ item: Item, toTop: boolean } | undefined} */
  #pendingScroll
  /** The row that `scrollToItem` scrolled to. It is the scroll anchor until the user scrolls. */
  #anchorKey = ''
  /** A hidden element cannot be scrolled, so `#position` is restored when it is shown again. */
  #wasHidden = false

  /**
   * @param {HTMLElement} element
   * @param {object} options
   * @param {(item: Item) => string} options.key
   * @param {(item: Item, index: number) => string} options.state what the row looks like; it is drawn again when that changes
   * @param {(item: Item, index: number, node: HTMLElement) => void} options.draw fills a row
   * @param {(node: HTMLElement) => boolean} options.isInUse a row must stay, however far it is scrolled away
   * @param {(node: HTMLElement) => void} options.onRowRemoved
   * @param {() => void} options.onNearTop
   * @param {() => void} options.onNearBottom
   * @param {() => void} options.onEndKey
   * @param {(end: boolean) => void} options.onScroll whether the newest row is visible
   */
  constructor(element, options) {
    this.element = element
    this.options = options
    element.append(this.#canvas)
    element.addEventListener('scroll', () => this.#draw(), { passive: true })
    element.addEventListener('keydown', (event) => this.#onKeyDown(event))
    element.addEventListener('focusin', (event) => {
      const row = [...this.#renderedRows].find(([, { node }]) => event.composedPath().includes(node))
      if (!row || row[0] === this.#tabStop) return
      this.#tabStop = row[0]
      this.#draw()
    })
    element.addEventListener('input', (event) => {
      for (const node of event.composedPath()) this.#editedRows.add(node)
    })
    this.#observer.observe(element)
  }

  /** Whether the newest message is visible. */
  get atEnd() {
    return this.#isComplete && this.#distance < FOLLOW_THRESHOLD_PX
  }

  get renderedItems() {
    return [...this.#renderedRows.values()].map(({ item }) => item)
  }

  /** The first and the last item whose lower edge is visible. @returns {(Item | undefined)[]} */
  get visibleRange() {
    const places = [
      this.#placeAtDistance(this.#position + this.element.clientHeight),
      this.#placeAtDistance(this.#position) + 1,
    ]
    return places.map((place) => this.#items[this.#items.length - 1 - place])
  }

  get #distance() {
    const isHidden = !this.element.clientHeight
    if (this.#wasHidden && !isHidden) this.restoreScroll()
    this.#wasHidden = isHidden
    return isHidden ? this.#position : Math.max(0, -this.element.scrollTop)
  }

  set #distance(distance) {
    this.#position = Math.max(0, distance)
    this.restoreScroll()
  }

  /** @param {Item[]} items @param {boolean} [isComplete] false if newer ones are still to be loaded: those are not followed */
  show(items, isComplete = true) {
    this.#withScrollAnchor(() => {
      this.#replace(items)
      this.#isComplete = isComplete
    })
  }

  /** Resets the list for another conversation, scrolled to the end. */
  clear() {
    this.#heights.clear()
    this.#tabStop = ''
    this.scrollToEnd()
    this.show([])
  }

  scrollToEnd() {
    this.#pendingScroll = undefined
    this.#anchorKey = ''
    this.#distance = 0
  }

  /** Restores the scroll position, which an element loses when it is moved in the DOM. */
  restoreScroll() {
    this.element.scrollTop = -this.#position
  }

  close() {
    this.#observer.disconnect()
    for (const { node } of this.#renderedRows.values()) this.options.onRowRemoved(node)
    this.#renderedRows.clear()
    this.#items = []
  }

  /** Focuses an item's row if it is drawn, and returns whether it is. @param {Item} item */
  focus(item) {
    const node = this.#renderedRows.get(this.options.key(item))?.node
    node?.focus({ preventScroll: true })
    return Boolean(node)
  }

  /**
   * Scrolls an item to the middle or the top, without scrolling the surrounding page.
   * @param {Item} item @param {{ takesFocus?: boolean, toTop?: boolean }} how
   */
  scrollToItem(item, { takesFocus, toTop = false }) {
    const { element } = this
    this.#pendingScroll = element.clientHeight ? undefined : { item, toTop }
    if (this.#pendingScroll || !this.#items.length) return
    const place = Math.max(0, this.#placeOf(item, 0))
    // Each round replaces guessed heights, which moves the row.
    for (let round = 0; round < 3; round++) {
      this.#applyHeights(
        [...this.#renderedRows.values()].map(({ node }) => [
          node,
          Number.parseFloat(getComputedStyle(node).height),
        ]),
      )
      const [bottom, top] = [this.#heightSums[place], this.#heightSums[place + 1]]
      this.#distance = Math.max(
        toTop ? 0 : (bottom + top - element.clientHeight) / 2,
        top - element.clientHeight,
      )
      this.#draw()
    }
    this.#anchorKey = this.#keyAt(place)
    if (takesFocus) this.focus(item)
  }

  /**
   * Applies a change with scroll anchoring: unless the list is at the end, the row being read does not move.
   * @param {() => void} change
   */
  #withScrollAnchor(change) {
    const distance = this.#distance
    if (Math.abs(distance - this.#position) > 1) this.#anchorKey = ''
    const [items, middle] = [
      this.#items,
      this.#renderedRows.get(this.#anchorKey)?.place ??
        this.#placeAtDistance(distance + this.element.clientHeight / 2),
    ]
    // The adjacent rows are fallback anchors, in case the middle one is removed.
    const anchors = (
      this.#isComplete && distance < FOLLOW_THRESHOLD_PX ? [] : [middle, middle + 1, middle - 1]
    ).map((place) => ({ place, item: items[items.length - 1 - place], top: this.#heightSums[place + 1] }))
    change()
    this.#canvas.style.height = `${this.#heightSums[this.#items.length]}px`
    for (const { place, item, top } of anchors) {
      const newPlace = item ? this.#placeOf(item, place) : -1
      if (newPlace < 0) continue
      if (this.#heightSums[newPlace + 1] !== top)
        this.#distance = distance + this.#heightSums[newPlace + 1] - top
      break
    }
    this.#draw()
  }

  /**
   * An item's current index, counted from the newest; -1 if it is gone.
   * @param {Item} item @param {number} before its previous index, which is tried first: loading older messages does not change it
   */
  #placeOf(item, before) {
    const { length } = this.#items
    if (this.#items[length - 1 - before] === item) return before
    const same = this.#items.lastIndexOf(item)
    if (same >= 0) return length - 1 - same
    const id = this.options.key(item)
    const index = this.#indexOf(id)
    return index < 0 ? -1 : length - 1 - index
  }

  /** Searches from the newest; -1 for none. @param {string} id */
  #indexOf(id) {
    let index = this.#items.length - 1
    while (index >= 0 && this.options.key(this.#items[index]) !== id) index--
    return index
  }

  /**
   * Replaces the items, and recomputes the prefix sums of their heights. Most items have not moved, so few need a
   * lookup.
   * @param {Item[]} items
   */
  #replace(items) {
    const { key } = this.options
    const [old, oldSums] = [this.#items, this.#heightSums]
    const sums = new Float64Array(items.length + 1)
    const height = (/** @type {number} */ index) =>
      oldSums[old.length - index] - oldSums[old.length - 1 - index]
    // Reuse the sums of the unchanged newest items. After loading older messages, that is every previous item.
    let same = 0
    while (same < old.length && items[items.length - 1 - same] === old[old.length - 1 - same]) same++
    sums.set(oldSums.subarray(0, same + 1))
    let next = old.length - 1 - same
    for (let place = same; place < items.length; place++) {
      const item = items[items.length - 1 - place]
      let size = 0
      if (item === old[next]) size = height(next--)
      else if (next > 0 && item === old[next - 1]) {
        size = height(next - 1)
        next -= 2
      } else {
        size = this.#heights.get(key(item)) ?? ESTIMATED_HEIGHT
        if (next >= 0 && key(old[next]) === key(item)) next -= 1
      }
      sums[place + 1] = sums[place] + size
    }
    this.#items = items
    this.#heightSums = sums
  }

  /** The row at this distance from the end, counted from the newest. @param {number} distance */
  #placeAtDistance(distance) {
    let [low, high] = [0, this.#items.length - 1]
    while (low < high) {
      const middle = (low + high) >> 1
      if (this.#heightSums[middle + 1] > distance) high = middle
      else low = middle + 1
    }
    return Math.max(0, low)
  }

  #draw() {
    const { length } = this.#items
    const distance = this.#distance
    if (Math.abs(distance - this.#position) > 1) this.#anchorKey = ''
    this.#position = distance
    const lowest = this.#placeAtDistance(distance - OVERSCAN_PX)
    const highest = length ? this.#placeAtDistance(distance + this.element.clientHeight + OVERSCAN_PX) : -1
    const places = Array.from({ length: highest - lowest + 1 }, (_, index) => lowest + index)
    const hadFocus = hasFocus(this.#canvas)
    places.push(...this.#placesInUse(new Set(places.map((place) => this.#keyAt(place)))))
    places.sort((a, b) => a - b)

    const ids = places.map((place) => this.#keyAt(place))
    const wanted = new Set(ids)
    for (const [id, { node }] of this.#renderedRows) {
      if (wanted.has(id)) continue
      this.#observer.unobserve(node)
      node.remove()
      this.options.onRowRemoved(node)
      this.#renderedRows.delete(id)
    }
    if (length && (!hadFocus || !wanted.has(this.#tabStop)))
      this.#tabStop = this.#keyAt(this.#placeAtDistance(distance))
    /** @type {HTMLElement | null} */
    let below = null
    for (const [index, place] of places.entries()) below = this.#drawRow(ids[index], place, below)
    // The focused row may be gone, such as after a recall.
    if (hadFocus && !hasFocus(this.#canvas))
      this.#renderedRows.get(this.#tabStop)?.node.focus({ preventScroll: true })
    if (length - 1 - highest < 60) this.options.onNearTop()
    if (lowest < 60) this.options.onNearBottom()
    // Reuse `distance`, since reading the scroll position again would force a layout.
    this.options.onScroll(this.#isComplete && distance < FOLLOW_THRESHOLD_PX)
  }

  /**
   * The indexes of off-screen rows that must stay rendered: focused, selected, playing or typed in.
   * @param {Set<string>} near
   */
  #placesInUse(near) {
    const far = [...this.#renderedRows].filter(([id]) => !near.has(id))
    if (!far.length) return []
    // Chromium's shadow roots have their own selection.
    const selection = /** @type {Document} */ (this.element.getRootNode()).getSelection?.() ?? getSelection()
    const range = selection?.rangeCount ? selection.getRangeAt(0) : undefined
    const selected =
      range && !range.collapsed && this.#canvas.contains(range.commonAncestorContainer) ? range : undefined
    return far
      .filter(
        ([, { node }]) =>
          hasFocus(node) ||
          selected?.intersectsNode(node) ||
          isPlaying(node) ||
          this.#editedRows.has(node) ||
          this.options.isInUse(node),
      )
      .map(([, { item, place }]) => this.#placeOf(item, place))
      .filter((place) => place >= 0)
  }

  /** @param {number} place counted from the newest */
  #keyAt(place) {
    return this.options.key(this.#items[this.#items.length - 1 - place])
  }

  /** The place of the row with the focus; -1 for none. */
  #focusedPlace() {
    const row = this.#renderedRows.get(this.#tabStop)
    if (!row || !hasFocus(row.node)) return -1
    if (row.place < this.#items.length && this.#keyAt(row.place) === this.#tabStop) return row.place
    const index = this.#indexOf(this.#tabStop)
    return index < 0 ? -1 : this.#items.length - 1 - index
  }

  /** @param {string} id @param {number} place @param {HTMLElement | null} below the next row */
  #drawRow(id, place, below) {
    const { state, draw } = this.options
    const index = this.#items.length - 1 - place
    const item = this.#items[index]
    const row = this.#renderedRows.get(id) ?? this.#createRow(id, item)
    const nextState = state(item, index)
    const stale = row.state !== nextState || row.item !== item
    if (stale) draw(item, index, row.node)
    row.state = nextState
    row.item = item
    row.place = place
    row.node.style.transform = `translateY(${-this.#heightSums[place]}px)`
    const tab = id === this.#tabStop ? 0 : -1
    if (stale || row.node.tabIndex !== tab) {
      row.node.tabIndex = tab
      // Only the current row's controls are in the tab order.
      for (const control of row.node.querySelectorAll(CONTROLS)) control.setAttribute('tabindex', String(tab))
    }
    row.node.ariaPosInSet = String(index + 1)
    row.node.ariaSetSize = String(this.#items.length)
    if (row.node.nextSibling !== below || !row.node.parentNode) this.#canvas.insertBefore(row.node, below)
    return row.node
  }

  /** @param {string} id @param {Item} item @returns {RenderedRow<Item>} */
  #createRow(id, item) {
    const row = { node: el('article', { class: 'row' }), item, state: '', place: 0 }
    this.#keys.set(row.node, id)
    this.#renderedRows.set(id, row)
    // Observe the border box, to include the row's padding.
    const observe = () =>
      this.#renderedRows.get(id) === row && this.#observer.observe(row.node, { box: 'border-box' })
    if (this.#isMeasuring) requestAnimationFrame(observe)
    else observe()
    return row
  }

  /** Replaces estimated heights with measured ones, before the next paint. @param {[Element, number][]} entries */
  #applyHeights(entries) {
    this.#withScrollAnchor(() => {
      /** @type {Map<number, number>} */
      const heightDeltas = new Map()
      for (const [target, exact] of entries) {
        // Round, since scroll positions are whole pixels and the errors would accumulate.
        const height = Math.round(exact)
        const id = this.#keys.get(target) ?? ''
        const place = this.#renderedRows.get(id)?.place
        // A row that is hidden has no height.
        if (place === undefined || !height) continue
        this.#heights.set(id, height)
        heightDeltas.set(place, height - (this.#heightSums[place + 1] - this.#heightSums[place]))
      }
      let totalDelta = 0
      for (let place = Math.min(...heightDeltas.keys()); place < this.#items.length; place++) {
        totalDelta += heightDeltas.get(place) ?? 0
        this.#heightSums[place + 1] += totalDelta
      }
    })
  }

  /** Arrow keys go from message to message. @param {KeyboardEvent} event */
  #onKeyDown(event) {
    // Leave the keys to media players, where they set the volume, and to custom content, which may have fields.
    if (/** @type {Element} */ (event.target).closest('audio, video, [slot]')) return
    const move = { ArrowUp: 1, ArrowDown: -1 }[event.key]
    const place = this.#focusedPlace()
    if (event.key === 'End' && place >= 0) {
      event.preventDefault()
      return this.options.onEndKey()
    }
    if (!move || place < 0 || !this.#items[this.#items.length - 1 - place - move]) return
    event.preventDefault()
    this.#tabStop = this.#keyAt(place + move)
    this.#draw()
    const node = this.#renderedRows.get(this.#tabStop)?.node
    node?.focus({ preventScroll: true })
    node?.scrollIntoView({ block: 'nearest' })
  }
}
