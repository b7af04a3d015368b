// The base class of `<roost-chat>` and `<roost-conversations>`, with their common attributes and properties.

import { Host } from './host.js'
import { flush, schedule } from './page.js'
import { ENGLISH } from './words.js'

/** @typedef {import('./extensions.js').Extensions} Extensions */

/** A server has no `HTMLElement`, and must still be able to import this. */
const Base = globalThis.HTMLElement ?? class {}

/** @type {WeakMap<Element, Host>} */
const hosts = new WeakMap()

/** @param {Element} element */
export const hostOf = (element) => /** @type {Host} */ (hosts.get(element))

/** Sets an attribute, or removes it for an empty value. @param {Element} element @param {string} name @param {unknown} value */
export function reflect(element, name, value) {
  if (value) element.setAttribute(name, String(value))
  else element.removeAttribute(name)
}

/** @param {Element} element @param {Host['properties']} properties */
export function assign(element, properties) {
  Object.assign(hostOf(element).properties, properties)
  schedule(hostOf(element))
}

export class RoostElement extends Base {
  /** The English labels, by the keys that `labels` takes. */
  static defaultLabels = Object.freeze(ENGLISH)

  static observedAttributes = [
    'nodes',
    'token',
    'token-url',
    'cluster',
    'lang',
    'theme',
    'heading-level',
    'label',
    'hide-empty',
    'show-ids',
    'markdown',
    'mention-all',
    'background-when-hidden',
    'id',
  ]

  /** @param {string} style @param {(context: import('./context.js').Context) => import('./host.js').View} create */
  constructor(style, create) {
    super()
    hosts.set(this, new Host(this, style, create))
  }

  /**
   * The client in use. One that you set takes the place of `nodes` and the token, and is never closed by the element.
   * @returns {import('../roost.js').Roost | undefined}
   */
  get client() {
    const host = hostOf(this)
    if (!host.properties.client) flush()
    return host.observed ? undefined : (host.properties.client ?? host.source?.client)
  }

  set client(client) {
    assign(this, { client: client ?? undefined })
  }

  /**
   * A token, or a function that returns a fresh one. Setting it does not write the attribute.
   * @returns {import('../roost.js').Options['token'] | undefined}
   */
  get token() {
    return hostOf(this).properties.token
  }

  set token(token) {
    assign(this, { token: token ?? undefined })
  }

  /** Where to fetch tokens. */
  get tokenUrl() {
    return this.getAttribute('token-url') ?? ''
  }

  set tokenUrl(url) {
    reflect(this, 'token-url', url)
  }

  /** The nodes' addresses, separated by commas or spaces. @returns {string} */
  get nodes() {
    return this.getAttribute('nodes') ?? ''
  }

  /** @param {string | string[]} nodes */
  set nodes(nodes) {
    reflect(this, 'nodes', nodes)
  }

  /** Names users whose profile has no name. @returns {((user: string) => string | undefined) | undefined} */
  get names() {
    return hostOf(this).properties.names
  }

  set names(names) {
    assign(this, { names })
  }

  /** Replaces any of the labels. @returns {Extensions['labels']} */
  get labels() {
    return hostOf(this).properties.labels
  }

  set labels(labels) {
    assign(this, { labels })
  }

  /** Finds people by name. @returns {Extensions['findPeople']} */
  get findPeople() {
    return hostOf(this).properties.findPeople
  }

  set findPeople(findPeople) {
    assign(this, { findPeople })
  }

  /** Draws the pictures of users and groups. @returns {Extensions['renderAvatar']} */
  get renderAvatar() {
    return hostOf(this).properties.renderAvatar
  }

  set renderAvatar(renderAvatar) {
    assign(this, { renderAvatar })
  }

  /** The list shows only the conversations with this label. */
  get label() {
    return this.getAttribute('label') ?? ''
  }

  set label(label) {
    reflect(this, 'label', label)
  }

  /** Whether the list leaves out conversations without a message. */
  get hideEmpty() {
    return this.hasAttribute('hide-empty')
  }

  set hideEmpty(hides) {
    this.toggleAttribute('hide-empty', Boolean(hides))
  }

  /** Chooses the conversations that the list shows. @returns {Extensions['filter']} */
  get filter() {
    return hostOf(this).properties.filter
  }

  set filter(filter) {
    assign(this, { filter })
  }

  /** Draws the content of the list's rows. @returns {Extensions['renderRow']} */
  get renderRow() {
    return hostOf(this).properties.renderRow
  }

  set renderRow(renderRow) {
    assign(this, { renderRow })
  }

  /** Focuses the message field of a chat, or the current row of a list. @override */
  focus() {
    flush()
    hostOf(this).view?.focus()
  }

  connectedCallback() {
    // Properties that were set before the element was defined hide its accessors.
    for (const [name, value] of Object.entries(this)) {
      if (!(name in Object.getPrototypeOf(this))) continue
      Reflect.deleteProperty(this, name)
      Reflect.set(this, name, value)
    }
    hostOf(this).wasMoved = true
    schedule(hostOf(this))
  }

  disconnectedCallback() {
    schedule()
  }

  /** @param {string} name @param {string | null} _before @param {string | null} value */
  attributeChangedCallback(name, _before, value) {
    assign(this, name === 'token' ? { token: value ?? undefined } : {})
  }
}
