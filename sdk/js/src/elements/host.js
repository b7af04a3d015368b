// The internals of a `<roost-chat>` or `<roost-conversations>` element: its shadow root, its connection and error
// notices, and its view while it has a client.

import { userOf } from '../token.js'
import { Context } from './context.js'
import { el, icon, isComposing } from './dom.js'
import { sheetsFor } from './style.js'
import { isSupported, UNSUPPORTED } from './support.js'
import { languageOf, localeFor, translate } from './words.js'
import { CHANNEL_KEYS } from './words-channels.js'

/**
 * @typedef {import('./clients.js').Problem} Problem
 * @typedef {import('./clients.js').Source} Source
 * @typedef {import('./extensions.js').Extensions} Extensions
 * @typedef {object} View
 * @property {HTMLElement} element
 * @property {Context} context
 * @property {() => void} draw
 * @property {() => void} close
 * @property {() => void} focus
 * @property {() => void} [moved] called after the element moves in the DOM
 */

/** The grace period before a missing connection or token is reported. */
const GRACE_MS = 1_500

export class Host {
  /** The paired element's host: a chat's conversation list, or a list's chat. @type {Host | undefined} */
  partner
  /** @type {View | undefined} */
  view
  /** The element's properties. @type {{ client?: import('../roost.js').Roost, token?: import('./clients.js').Token } & Extensions} */
  properties = {}
  /** @type {Source | undefined} */
  source
  locale = 'en'
  /** Counts the changes of attributes and properties, after which all rows are drawn again. */
  revision = 0
  wasMoved = false

  #create
  #unsubscribe = () => {}
  /**
   * The timer of the grace period, which runs while there is no connection.
   * @type {ReturnType<typeof setTimeout> | undefined}
   */
  #graceTimer
  #isGraceOver = false
  /** The code of the last `roost-error`. */
  #lastErrorCode = ''
  /** Calls that wait for a view. @type {(() => void)[]} */
  #viewWaiters = []
  #banner = el('p', { class: 'connection', part: 'connection', role: 'status' })
  #progress = el('p', { class: 'notice' })
  #alert = el('div', { class: 'problem', role: 'alert' })
  frame = el('div', { class: 'frame', part: 'frame' }, this.#banner, this.#progress, this.#alert)
  #root = el('div', { class: 'root' }, this.frame)

  /** @param {HTMLElement} element @param {string} style @param {(context: Context) => View} create */
  constructor(element, style, create) {
    this.element = element
    this.#create = create
    const shadow = element.attachShadow({ mode: 'open' })
    if (isSupported()) shadow.adoptedStyleSheets = sheetsFor(style)
    shadow.append(this.#root)
    for (const type of /** @type {const} */ (['keydown', 'keypress', 'keyup']))
      this.#root.addEventListener(type, stopTypedKeys)
    // A modal drawer's scroll lock does not see what scrolls in a shadow root, and would cancel these.
    for (const type of ['wheel', 'touchmove'])
      this.#root.addEventListener(type, (event) => this.#isInDrawer && event.stopPropagation(), {
        passive: true,
      })
    new MutationObserver((changes) => {
      // A chat's styles cannot see into its list's shadow root.
      this.partner?.frame.classList.toggle('partner-has-dialog', Boolean(this.frame.querySelector('dialog')))
      for (const node of changes.flatMap(({ addedNodes }) => [...addedNodes]))
        if (node instanceof HTMLDialogElement && node.open) this.emit('roost-dialog', node)
    }).observe(this.frame, { childList: true })
  }

  get #isInDrawer() {
    return Boolean(this.element.closest('[role=dialog], [role=alertdialog]'))
  }

  /**
   * Stops an Escape that closes one of our dialogs from also closing the host page's drawer.
   * @param {KeyboardEvent} event
   */
  #stopEscape = (event) => {
    if (event.key === 'Escape' && this.#isInDrawer && this.frame.querySelector('dialog[open]'))
      event.stopPropagation()
  }

  /** The `client` property as a source. @returns {Source | undefined} */
  get providedSource() {
    if (!isSupported()) return UNSUPPORTED
    const client = this.observed ? undefined : this.properties.client
    return client && (typeof client.history === 'function' ? { client } : { problem: { code: 'bad_client' } })
  }

  /** The conversation that a chat shows without joining it. */
  get observed() {
    return this.element.getAttribute('observe')
  }

  /** @returns {import('./clients.js').Settings} */
  get settings() {
    return {
      nodes: this.attribute('nodes'),
      cluster: this.attribute('cluster'),
      token: this.properties.token,
      url: this.element.getAttribute('token-url'),
      observed: this.observed,
      backgroundWhenHidden: this.attribute('background-when-hidden') !== null,
    }
  }

  get hasCredentials() {
    return Boolean(this.properties.client || this.properties.token || this.settings.url)
  }

  /** The element's user or token URL, as far as it is known without a request. */
  get identity() {
    const { client, token } = this.properties
    const [user, { url }] = [client ? client.user : userOf(token), this.settings]
    if (user) return { kind: 'user', id: user }
    return url ? { kind: 'url', id: url } : undefined
  }

  /** A property of this element, or else of its partner. @template {keyof Extensions} Name @param {Name} name @returns {Extensions[Name]} */
  extension(name) {
    return this.properties[name] ?? this.partner?.properties[name]
  }

  /** Whether it is a team's chat, in which people find, join and run channels. */
  get hasChannels() {
    return this.attribute('channels') !== null
  }

  /** @type {import('./words.js').Say} */
  say = (key, values) => {
    const wanted = (this.hasChannels && CHANNEL_KEYS[key]) || key
    return translate(this.locale, this.extension('labels'), wanted, values)
  }

  /** Whether it is a list inside its chat. */
  get isNested() {
    const { element } = this
    const chat = this.partner?.element
    return Boolean(chat && (chat === element.parentNode || chat.shadowRoot === element.getRootNode()))
  }

  /** An attribute of this element, or else of its partner. @param {string} name */
  attribute(name) {
    return this.element.getAttribute(name) ?? this.partner?.element.getAttribute(name) ?? null
  }

  /** Returns `false` if a listener has cancelled the event. @param {string} type @param {unknown} detail */
  emit(type, detail, cancelable = false) {
    return this.element.dispatchEvent(
      new CustomEvent(type, { detail, cancelable, bubbles: true, composed: true }),
    )
  }

  /** Resolves once there is a view, or a reason why there is none. @returns {Promise<void>} */
  async settled() {
    if (this.source && !this.#progress.hidden)
      await new Promise((resolve) => this.#viewWaiters.push(() => resolve(0)))
  }

  closeDialogs() {
    for (const dialog of this.frame.querySelectorAll('dialog')) {
      dialog.close()
      dialog.remove()
    }
  }

  /**
   * Applies changes to the element's attributes, client and position in the document.
   * @param {Source | undefined} source none if it has left the page
   */
  update(source) {
    const before = this.source
    this.source = source
    this.revision += 1
    if (source) addEventListener('keydown', this.#stopEscape, true)
    else removeEventListener('keydown', this.#stopEscape, true)
    // A drawer's focus trap does not look into a shadow root.
    if (this.#isInDrawer && !this.element.hasAttribute('tabindex')) this.element.tabIndex = 0
    this.locale = localeFor(this.attribute('lang') ?? inheritedLanguage(this.element))
    this.#root.lang = languageOf(this.locale, this.extension('labels'))
    this.#root.dataset.theme = this.attribute('theme') ?? ''
    this.frame.classList.toggle('nested', this.isNested)
    if (source?.client !== before?.client || !source) {
      this.#unsubscribe()
      this.#closeView()
      this.#resetGrace()
      this.#lastErrorCode = ''
      this.#unsubscribe = source?.client?.status.subscribe(() => this.#draw()) ?? (() => {})
    }
    if (this.wasMoved) {
      // A moved dialog is no longer modal.
      this.closeDialogs()
      this.view?.moved?.()
    }
    this.wasMoved = false
    this.#draw()
  }

  #resetGrace() {
    clearTimeout(this.#graceTimer)
    this.#graceTimer = undefined
    this.#isGraceOver = false
  }

  #closeView() {
    const { view } = this
    this.view = undefined
    view?.close()
    view?.context.close()
    view?.element.remove()
  }

  /** @returns {Problem | undefined} */
  #problem() {
    const { client, problem } = this.source ?? {}
    if (problem?.code === 'missing_token') return this.#isGraceOver ? problem : undefined
    if (!client) return problem
    if (this.source?.isSignedOut) return { code: 'logged_out' }
    const { state, error, durable } = client.status.value
    if (state === 'online') return undefined
    if (problem) return problem
    const detail = error?.message
    if (error?.code === 'unauthorized') return { code: 'unauthorized', detail }
    if (error?.code === 'logged_out') return { code: 'logged_out' }
    if (state === 'closed') return { code: 'closed', detail }
    if (error && !client.user) return { code: 'no_token', detail }
    const label = durable === false ? 'not_durable' : undefined
    return this.#isGraceOver && client.user ? { code: 'no_connection', label, detail } : undefined
  }

  #draw() {
    const client = this.source?.client
    const state = client?.status.value.state
    if (state === 'online') this.#resetGrace()
    else if (this.source)
      this.#graceTimer ??= setTimeout(() => {
        this.#isGraceOver = true
        this.#draw()
      }, GRACE_MS)

    if (!client?.user || state === 'closed' || this.source?.isSignedOut) this.#closeView()
    else if (!this.view) {
      this.view = this.#create(new Context(this, client))
      this.frame.append(this.view.element)
    }
    const problem = this.#problem()
    const text = problem ? this.say(problem.label ?? problem.code) : ''
    // A paired list shows no connection notice, since its chat does.
    const isPairedList = Boolean(this.partner) && this.element.localName === 'roost-conversations'
    this.#progress.hidden = Boolean(this.view || problem)
    this.#progress.textContent = this.say('connecting')
    // Screen readers repeat a live region whenever it is written.
    const banner = this.view && !isPairedList ? text : ''
    if (this.#banner.textContent !== banner) this.#banner.textContent = banner
    const title = this.view ? '' : text
    if (this.#alert.textContent !== title) this.#showAlert(title)

    this.view?.draw()
    if (!this.source || this.#progress.hidden) for (const resume of this.#viewWaiters.splice(0)) resume()
    const isNew = problem && problem.code !== this.#lastErrorCode
    this.#lastErrorCode = problem?.code ?? ''
    if (isNew && !isPairedList)
      this.emit('roost-error', { code: problem.code, message: problem.detail ?? text })
  }

  /** @param {string} title */
  #showAlert(title) {
    const notice = el('div', { class: 'notice', part: 'problem' }, icon('warning', 28), el('p', {}, title))
    this.#alert.replaceChildren(title && notice)
  }
}

/** The nearest `lang`, also beyond shadow roots, or else the browser's. @param {Element} element @returns {string} */
function inheritedLanguage(element) {
  const { host } = /** @type {ShadowRoot} */ (element.getRootNode())
  // Inside a chat, `lang` is that of the labels, which may not be the locale.
  const own = host?.localName !== 'roost-chat' && element.closest('[lang]')?.getAttribute('lang')
  return own || (host instanceof Element ? inheritedLanguage(host) : navigator.language)
}

/**
 * Stops typed keys from propagating. The host page cannot see that a field in the shadow root has the focus, and would
 * treat them as shortcuts.
 * @param {KeyboardEvent} event
 */
function stopTypedKeys(event) {
  const target = /** @type {Element} */ (event.target)
  const isField = target.matches('input, textarea') && !target.closest('[slot]')
  const isText = isComposing(event) || event.key?.length === 1
  if (isField && isText && !event.ctrlKey && !event.metaKey) event.stopPropagation()
}
