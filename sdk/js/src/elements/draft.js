// The unsent draft of one conversation or thread. Drafts are persisted in the client's store, and shared between tabs.

import { draftKey, withoutPlaces } from '../drafts.js'

/**
 * @typedef {import('../roost.js').Roost} Roost
 * @typedef {import('../drafts.js').StoredDraft} DraftContent
 */

/** @type {WeakMap<Roost, Map<string, Draft>>} */
const drafts = new WeakMap()

/** Merges two drafts. @param {DraftContent} first @param {DraftContent} second @returns {DraftContent} */
export const mergeDrafts = (first, second) => ({
  body: [first.body, second.body].filter(Boolean).join('\n'),
  answered: first.answered ?? second.answered,
  files: [...(first.files ?? []), ...(second.files ?? [])],
  mentions: [...(first.mentions ?? []), ...(second.mentions ?? [])],
})

export class Draft {
  /** @type {DraftContent} */
  value = {}
  /** Whether an edit or the page's `beforeSend` is being waited for. */
  isBusy = false
  /** The error text to show for this draft. */
  failure = ''
  /** The text from which the edit began. It is not stored, since it would survive a recall. @type {string | undefined} */
  original
  #isLoaded = false
  /** What the store had after this tab last wrote or read it, as JSON. @type {Promise<string | undefined> | undefined} */
  #lastStored
  #client
  #key

  /** @param {Roost} client @param {import('../roost.js').Target} target @param {number} [thread] */
  static of(client, { conversation, to }, thread) {
    const key = draftKey({ conversation, to, thread })
    const all = drafts.get(client) ?? new Map()
    /** @type {Draft} */
    const draft = all.get(key) ?? new Draft(client, key)
    drafts.set(client, all.set(key, draft))
    return draft
  }

  /** @param {Roost} client @param {string} key */
  constructor(client, key) {
    this.#client = client
    this.#key = key
    this.loaded = this.#load()
    // The client does the same to the stored draft.
    client.on('restored', () => {
      this.value = withoutPlaces(this.value)
      this.isBusy = false
    })
  }

  /** @param {DraftContent} change */
  set(change) {
    this.value = { ...this.value, ...change }
    // If saving fails, the draft still lives in memory as long as the client.
    if (this.#isLoaded) this.#lastStored = this.#save().then(this.#read, this.#read)
  }

  /** Reloads the draft if another tab has changed or sent it. */
  async refresh() {
    const { value } = this
    const [lastStored, stored] = [await this.#lastStored, await this.#read()]
    if (!lastStored || !stored || lastStored === stored || value !== this.value || this.isBusy) return
    this.value = JSON.parse(stored)
    this.#lastStored = Promise.resolve(stored)
  }

  // An observer has no drafts.
  #read = async () =>
    this.#client.draft?.(this.#key).then(
      (stored) => JSON.stringify(Object(stored)),
      () => undefined,
    )

  async #load() {
    this.#lastStored = this.#read()
    const stored = await this.#lastStored
    const unsaved = this.value
    this.value = JSON.parse(stored ?? '{}')
    this.#isLoaded = true
    if (Object.keys(unsaved).length) this.set(unsaved)
  }

  async #save() {
    const { body, answered, files, edit, unreadFrom } = this.value
    const isWorthKeeping = body || answered || files?.length || edit || unreadFrom
    await this.#client.setDraft(this.#key, isWorthKeeping ? this.value : undefined)
  }
}
