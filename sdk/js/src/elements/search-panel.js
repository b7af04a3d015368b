// A chat's search panel: the query field, filters, results and status messages.
//
// Rendering never sets the field's value, since that would end an IME composition.

import { mayBrowse } from './channels.js'
import { el, hasFocus, icon, isComposing, label } from './dom.js'
import { causeText, reasonText } from './error-words.js'
import { textOf } from './facts.js'
import { markedName, markedPlain } from './marks.js'
import { drawName } from './portrait.js'
import { render } from './render.js'
import { keyOf, Results } from './results.js'
import { Rows } from './rows.js'
import { SearchFilters } from './search-filters.js'
import { whenOf } from './time.js'

/**
 * @typedef {import('../search.js').SearchHit} Hit
 * @typedef {import('./words.js').Say} Say
 */

/** The debounce delay before searching, in milliseconds. */
const DEBOUNCE_MS = 300
/** The context before a match in a two-line and a one-line excerpt, in widths of a Latin letter. */
const [CONTEXT_WIDTH, SHORT_CONTEXT_WIDTH] = [32, 12]

/** @type {Record<string, import('./words.js').Key>} */
const ERROR_LABELS = {
  forbidden: 'searchOff',
  too_large: 'searchTooLong',
  rate_limited: 'searchTooOften',
  not_found: 'notMember',
  not_a_member: 'notMember',
}

/** @param {Say} say @param {import('../errors.js').RoostError} error @param {string} [sender] */
function errorText(say, error, sender) {
  if (error.code in ERROR_LABELS) return say(ERROR_LABELS[error.code])
  // Whatever else a person can mistype has a reason.
  if (sender && error.code === 'bad_request' && !error.reason) return say('searchNoSender')
  return reasonText(say, error) || say('failed', { why: causeText(say, error) })
}

/**
 * Sets a text only if it changed, since screen readers repeat a live region on every write.
 * @param {HTMLElement} node @param {string} text
 */
function setText(node, text) {
  if (node.textContent !== text) node.textContent = text
}

export class SearchPanel {
  #input = el('input', {
    class: 'field',
    part: 'search-input',
    // Not `type: 'search'`, with which the Escape that cancels an IME composition would clear the field.
    role: 'searchbox',
    inputMode: 'search',
    dir: 'auto',
    autocomplete: 'off',
    enterKeyHint: 'search',
  })
  #close = el('button', { class: 'icon-button', part: 'close-search', type: 'button' }, icon('close'))
  #count = el('p', { class: 'count' })
  #incomplete = el('p', { class: 'incomplete' })
  #failure = el('p', { class: 'failure', role: 'alert' })
  #hint = el('p', { class: 'hint' })
  #retryButton = el('button', { class: 'button', type: 'button' })
  #more = el('button', { class: 'button', type: 'button' })
  #list = el('div', { class: 'hits', role: 'listbox' })
  #rows = new Rows(this.#list, {
    height: 80,
    key: (/** @type {Hit} */ hit) => keyOf(hit.message),
    draw: (hit, node) => this.#drawHit(hit, node),
    press: (hit) => this.#choose(hit),
  })
  #context
  #chat
  #filters
  /** @type {Results | undefined} */
  #results
  /** The listed hits. @type {Hit[]} */
  #hits = []
  /** The key of the hit that was chosen last. */
  #chosen = ''
  /** By ID: `undefined` while it is asked for, and `null` if it is not listed. @type {Map<string, import('./channels.js').Listed | null | undefined>} */
  #listings = new Map()
  #isComposing = false
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #timer

  /**
   * @param {import('./context.js').Context} context
   * @param {{ jump: (message: import('../types.js').Message) => Promise<boolean>, leave: () => void }} chat
   */
  constructor(context, chat) {
    this.#context = context
    this.#chat = chat
    this.#filters = new SearchFilters(context, () => this.#search())
    this.element = el(
      'div',
      { class: 'search', part: 'search', role: 'search', hidden: true },
      el('div', { class: 'header' }, this.#input, this.#close),
      this.#filters.element,
      el('div', { role: 'status' }, this.#count, this.#incomplete),
      this.#failure,
      this.#hint,
      this.#list,
      el('div', { class: 'further' }, this.#retryButton, this.#more),
    )
    this.#listen()
  }

  get isOpen() {
    return !this.element.hidden
  }

  /** @param {string} conversation empty for all @param {string} [text] by default the field keeps its own */
  open(conversation, text) {
    this.element.hidden = false
    this.#filters.conversation = conversation
    if (text !== undefined) this.#input.value = text
    this.#search()
  }

  /** Hides the panel, and clears the query. */
  close() {
    this.element.hidden = true
    this.#input.value = ''
    this.#isComposing = false
    this.#filters.clear()
    this.#listings = new Map()
    this.#search()
  }

  /** @param {'field' | 'hit'} wanted the field takes it if there is no hit */
  focus(wanted) {
    if (wanted === 'hit' && this.#rows.focus()) return
    this.#input.focus()
    this.#input.select()
  }

  /** @param {string | undefined} open the conversation that the chat shows */
  draw(open) {
    if (!this.isOpen) return
    const context = this.#context
    const { say } = context
    const results = this.#results
    const hadFocus = hasFocus(this.element)
    this.#hits = (results?.hits ?? []).filter(({ conversation, message }) => {
      const row = context.rowOf(conversation)
      return row ? message.seq > (row.cleared_to ?? 0) : this.#listing(conversation)
    })
    const senders = this.#hits.map(({ message }) => message.sender)
    this.#filters.draw(open, senders)
    const name = say('searchMessages')
    if (this.#input.placeholder !== name)
      this.element.ariaLabel = this.#input.ariaLabel = this.#input.placeholder = name
    label(this.#close, say('closeSearch'))
    this.#list.ariaLabel = say('results')
    this.#list.hidden = !this.#hits.length
    this.#rows.show(this.#hits)
    this.#rows.refresh()

    const isIncomplete = results?.isComplete === false && !results.error
    setText(this.#count, this.#status())
    setText(this.#incomplete, isIncomplete ? say('searchIncomplete') : '')
    setText(this.#failure, results?.error ? errorText(say, results.error, results.query.sender) : '')
    this.#hint.textContent = say('searchHint')
    this.#hint.hidden = Boolean(results && (!results.hasLoaded || results.error || this.#hits.length))
    this.#retryButton.textContent = say('searchAgain')
    this.#retryButton.hidden = !isIncomplete && !results?.error?.retry
    this.#more.textContent = say('moreResults')
    this.#more.hidden = !results?.more
    // What had the focus may be gone, such as a recalled hit.
    const isLost = !hasFocus(this.element) || this.element.querySelector('[hidden]:focus')
    if (hadFocus && isLost && !this.#rows.focus()) this.#input.focus()
  }

  #status() {
    const { client, say } = this.#context
    const [results, n] = [this.#results, this.#hits.length]
    if (this.#filters.isUndecided)
      return say(this.#filters.isFindingSender ? 'searching' : 'searchWhichSender')
    if (!results || results.error) return ''
    if (!results.hasLoaded) return say(client.status.value.state === 'online' ? 'searching' : 'searchOffline')
    if (results.more) return say('resultsSoFar', { n })
    if (n) return say(n === 1 ? 'oneResult' : 'manyResults', { n })
    if ([...this.#listings.values()].includes(undefined)) return say('searching')
    return say(this.#filters.isSenderUnknown ? 'searchNoSender' : 'noResults')
  }

  /** An open channel that the user has not joined, once a node has described it. @param {string} conversation */
  #listing(conversation) {
    const { client, changed } = this.#context
    if (!this.#listings.has(conversation) && mayBrowse(this.#context)) {
      const listings = this.#listings.set(conversation, undefined)
      const describe = async () => {
        const page = await client.browse({ conversation }).catch(() => undefined)
        listings.set(conversation, page?.conversations[0] ?? null)
        changed()
      }
      describe()
    }
    return this.#listings.get(conversation)
  }

  #listen() {
    const input = this.#input
    const searchSoon = () => {
      clearTimeout(this.#timer)
      // Do not search for an unfinished IME composition.
      if (!this.#isComposing) this.#timer = setTimeout(() => this.#search(), DEBOUNCE_MS)
    }
    input.oninput = searchSoon
    for (const type of ['compositionstart', 'compositionend'])
      input.addEventListener(type, () => {
        this.#isComposing = type === 'compositionstart'
        searchSoon()
      })
    this.element.onkeydown = (event) => {
      if (isComposing(event)) return
      if (event.key === 'Escape') this.#chat.leave()
      else if (event.target !== input) return
      else if (event.key === 'Enter') this.#search(true)
      else if (event.key !== 'ArrowDown' || !this.#rows.focus()) return
      event.preventDefault()
      event.stopPropagation()
    }
    this.#close.onclick = this.#chat.leave
    this.#retryButton.onclick = () => this.#results?.refresh()
    this.#more.onclick = async () => {
      const [results, first] = [this.#results, this.#hits.length]
      await results?.older()
      if (results !== this.#results || this.#context.isClosed) return
      this.#context.host.view?.draw()
      // Do not take the focus if the user has started typing meanwhile.
      if (!this.#context.host.frame.querySelector(':is(input, select, textarea):focus'))
        this.#rows.focus(first)
    }
  }

  /** @param {boolean} [isRepeated] whether to search also if the query is the same */
  #search(isRepeated = false) {
    const { client, changed } = this.#context
    clearTimeout(this.#timer)
    changed()
    const text = this.#input.value.trim()
    const listed = (mayBrowse(this.#context) && !this.#filters.conversation) || undefined
    const query = text && !this.#filters.isUndecided ? { text, ...this.#filters.value, listed } : undefined
    if (JSON.stringify(query) === JSON.stringify(this.#results?.query)) {
      if (isRepeated && !this.#results?.isLoading) this.#results?.refresh()
      return
    }
    this.#results?.close()
    this.#results = query && new Results(client, query, changed)
    this.#chosen = ''
    this.#hits = []
    this.#rows.show([])
  }

  /** @param {Hit} hit */
  async #choose({ message }) {
    const key = keyOf(message)
    this.#chosen = key
    const isShown = await this.#chat.jump(message)
    // Its message may be gone without an event.
    if (!isShown && this.#chosen === key) this.#results?.refresh()
  }

  /** @param {Hit} hit @param {HTMLElement} node */
  #drawHit({ conversation, message, ranges, files }, node) {
    const context = this.#context
    const { say, nameOf } = context
    const name = nameOf(message.sender)
    const title = context.subjectOf(context.rowOf(conversation)).title || this.#listing(conversation)?.name
    const isPlaceKnown = this.#filters.conversation || title === name
    const place = [!isPlaceKnown && title, message.thread && say('inThread')].filter(Boolean)
    const file = files[0] && message.files?.[files[0].index]
    const contextWidth = file && message.body ? SHORT_CONTEXT_WIDTH : CONTEXT_WIDTH
    const line = (/** @type {import('./dom.js').Child[]} */ ...pieces) =>
      el(
        'span',
        { class: contextWidth === CONTEXT_WIDTH ? 'excerpt' : 'excerpt short', dir: 'auto' },
        ...pieces,
      )
    const sender = el('b')
    render(sender, [drawName(context, message.sender)])
    const isChosen = keyOf(message) === this.#chosen
    node.className = 'hit'
    node.part.value = isChosen ? 'result selected' : 'result'
    node.ariaSelected = String(isChosen)
    node.replaceChildren(
      el('span', { class: 'whence' }, sender, ...place.flatMap((text) => [' · ', el('span', {}, text)])),
      el('span', { class: 'when' }, whenOf(context, message)),
    )
    if (message.body || !file)
      node.append(line(...markedPlain(textOf(context, message), message.body ?? '', ranges, contextWidth)))
    if (file) node.append(line(icon('file', 14), ...markedName(file, files[0].ranges, contextWidth)))
  }
}
