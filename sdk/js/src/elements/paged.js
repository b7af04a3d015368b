// A paginated list of people with a "Show more" button, for dialogs.

import { button } from './controls.js'
import { h } from './render.js'

const PAGE = 50
/** Refreshes within this time are coalesced into one. */
const REFRESH_DELAY_MS = 300

/** @template Item */
export class PagedList {
  /** @type {Item[] | undefined} */
  #items
  /** @type {string | undefined} */
  #next
  #failure = ''
  /** Counts the requests, so that stale responses are ignored. */
  #requests = 0
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #timer
  #context
  #read

  /**
   * @param {import('./context.js').Context} context
   * @param {(range: { after?: string, limit: number }) => Promise<{ items: Item[], next?: string | null }>} read
   */
  constructor(context, read) {
    this.#context = context
    this.#read = read
    this.#load([], undefined, 0)
  }

  /** Schedules a reload of the listed items. */
  refresh = () => {
    this.#timer ??= setTimeout(() => {
      this.#timer = undefined
      this.#load([], undefined, this.#items?.length ?? 0)
    }, REFRESH_DELAY_MS)
  }

  /** @param {string} name of the list @param {(item: Item) => import('./render.js').Content} row */
  draw(name, row) {
    const { say } = this.#context
    const items = this.#items ?? []
    return h(
      'div',
      {},
      items.length
        ? h('ul', { class: 'people', 'aria-label': name }, ...items.map(row))
        : !this.#failure && h('p', { class: 'aside' }, say(this.#items ? 'nobody' : 'loading')),
      h('p', { class: 'failure', role: 'alert' }, this.#failure),
      this.#next && button(say('showMore'), () => this.#load(items, this.#next, 0), { class: 'text-button' }),
    )
  }

  /** @param {Item[]} loaded @param {string | undefined} after @param {number} minCount the least number of items in all */
  async #load(loaded, after, minCount) {
    const request = ++this.#requests
    try {
      const items = [...loaded]
      let next = after
      do {
        const page = await this.#read({ after: next, limit: PAGE })
        if (request !== this.#requests) return
        items.push(...page.items)
        next = page.next ?? undefined
      } while (next && items.length < minCount)
      this.#items = items
      this.#next = next
      this.#failure = ''
    } catch (error) {
      this.#failure = this.#context.errorText(error)
    }
    this.#context.changed()
  }
}
