// Stores for tests in Node: one that fails on demand, and the views that tabs have of a shared one.

import { MemoryStore } from '../src/index.js'

/** @typedef {import('../src/types.js').Store} Store */

export class FailingStore extends MemoryStore {
  /** What it refuses: nothing, all but its outbox, or every write. @type {'' | 'commits' | 'all'} */
  fails = ''
  /** The last item whose effect it has. */
  after = 0
  term = 0

  /** @param {boolean} isRefused */
  #check(isRefused) {
    if (isRefused) throw new DOMException('the disk is full', 'QuotaExceededError')
  }

  /** @override @param {import('../src/types.js').Changes} changes */
  async commit(changes) {
    this.#check(this.fails !== '')
    this.after = changes.position?.after ?? this.after
    await super.commit(changes)
  }

  /** @override @type {MemoryStore['enqueue']} */
  async enqueue(message, copies) {
    this.#check(this.fails === 'all')
    return super.enqueue(message, copies)
  }

  /** @override @param {string} key @param {unknown} draft */
  async setDraft(key, draft) {
    this.#check(this.fails === 'all')
    await super.setDraft(key, draft)
  }
}

/**
 * One page's view of a store. After `leave`, nothing reaches the store and nothing returns from it.
 * @param {FailingStore} shared @param {boolean} hasTabs
 * @returns {Store & { leave(): void, onenqueue(): void }} `onenqueue` is called before the page hears of a stored entry
 */
export function pageOf(shared, hasTabs) {
  let hasLeft = false
  const never = new Promise(() => {})
  /** @template {(...input: any[]) => Promise<any>} T @param {T} call */
  const guarded = (call) =>
    /** @type {T} */ (async (...input) => (hasLeft ? never : call(...input).finally(() => hasLeft && never)))
  const page = {
    takesPlaces: true,
    load: guarded(() => shared.load()),
    page: guarded(shared.page.bind(shared)),
    file: guarded(shared.file.bind(shared)),
    draft: guarded(shared.draft.bind(shared)),
    setDraft: guarded(shared.setDraft.bind(shared)),
    commit: guarded(async (changes, term) => {
      if (hasTabs && term && term !== shared.term) throw Object.assign(new Error(), { code: 'superseded' })
      await shared.commit(changes)
    }),
    enqueue: guarded((message, copies) => shared.enqueue(message, copies).finally(() => page.onenqueue())),
    clear: guarded(() => shared.clear()),
    ...(hasTabs && {
      lead: guarded(async () => ++shared.term),
      entries: guarded(async (after) => (await shared.load()).outbox.filter(({ place }) => place > after)),
    }),
    close() {},
    onenqueue() {},
    leave() {
      hasLeft = true
    },
  }
  return page
}
