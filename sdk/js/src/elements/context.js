// The context shared by all components of one element for one client: translations, user names, avatars, dialogs,
// redraw scheduling and cleanup.

import { pictureFile } from '../attachments.js'
import { within } from '../backoff.js'
import { Avatars } from './avatars.js'
import { openDialog } from './dialog.js'
import { isolate } from './direction.js'
import { el, hasFocus } from './dom.js'
import { causeText } from './error-words.js'
import { Namesakes } from './namesakes.js'
import { Observer } from './observer.js'
import { callHostPage, Outlets } from './outlets.js'
import { Overdue } from './overdue.js'
import { h, render } from './render.js'
import { searchable } from './searchable.js'
import { standIns } from './stand-ins.js'
import { onNewDay } from './time.js'

/** @typedef {import('../types.js').Conversation} Conversation */

/** The names that the page's `findPeople` gave, which all elements of a client share. @type {WeakMap<object, Map<string, string>>} */
const namesByClient = new WeakMap()

/** Matches the placeholder ID of a deleted user. */
const DELETED = /^deleted-[\da-f]+$/

/** How long the UI waits for a queued write to be refused, when online and when offline. */
const [ONLINE_MS, OFFLINE_MS] = [2_000, 200]
/** How long a request that the outbox does not keep waits for a connection. */
const RECONNECT_MS = 3_000
/** A dialog shows that a request runs once it has taken this long. */
const SLOW_MS = 400
/** A longer name of a guest or bot is shortened in a sentence, so that it cannot push its mark out of sight. */
const MAX_MARKED_NAME = 24

export class Context {
  /** @type {(() => void)[]} */
  #cleanups = []
  /**
   * The profiles of all users shown so far.
   * @type {Map<string, import('../live.js').Live<import('../types.js').Profile>>}
   */
  #profiles = new Map()
  /**
   * Extra elements, such as dialogs, that are redrawn with the view while they are in the document.
   * @type {Map<Element, () => void>}
   */
  #extraViews = new Map()
  #avatars
  #isStale = false
  /** Built once after each change, and extended by each new profile. @type {Namesakes | undefined} */
  #namesakes
  isClosed = false
  /** The guests and bots among those whom the page's `findPeople` gave. @type {Map<string, 'guest' | 'bot'>} */
  foundKinds = new Map()
  /** The content of the latest uploads, by file ID, to show until they are sent. @type {Map<string, Blob>} */
  uploaded = new Map()

  /** @param {import('./host.js').Host} host @param {import('../roost.js').Roost} client */
  constructor(host, client) {
    this.host = host
    this.client = client
    /** Whether it shows a conversation to somebody who is not a member. */
    this.isObserving = client instanceof Observer
    this.#avatars = new Avatars(client, this.changed)
    this.outlets = new Outlets(host)
    /** @type {Map<string, string>} */
    this.foundNames = namesByClient.get(client) ?? new Map()
    namesByClient.set(client, this.foundNames)
    this.searchable = searchable(client)
    this.overdue = new Overdue(this.changed)
    this.onClose(this.searchable.subscribe(this.changed), onNewDay(this.changed))
    if (client.site) this.onClose(client.site.subscribe(this.changed))
    if (client.outbox)
      this.onClose(client.outbox.subscribe(this.overdue.update), () => this.overdue.update([]))
  }

  /**
   * Waits briefly for a write in the outbox. A later failure goes to `onLateFailure`.
   * @param {Promise<void>} write @param {(error: unknown) => void} [onLateFailure]
   */
  async awaitQueued(write, onLateFailure = () => {}) {
    const ended = () => true
    if (
      await within(
        this.client.status.value.state === 'online' ? ONLINE_MS : OFFLINE_MS,
        write.then(ended, ended),
      )
    )
      return write
    write.catch((error) => error.code === 'closed' || onLateFailure(error))
  }

  /**
   * Waits briefly for a connection, and fails without one. A request that the outbox does not keep needs it first: it
   * could not be cancelled while it waits, and a reload would lose it unnoticed.
   */
  async connected() {
    let stop = () => {}
    const online = new Promise((resolve) => {
      stop = this.client.status.subscribe(({ state }) => state === 'online' && resolve(true))
    })
    const isOnline = await within(RECONNECT_MS, online)
    stop()
    if (!isOnline) throw new Error(this.say('whyOffline'))
  }

  /** Makes a request if the client is `connected`. @template T @param {() => Promise<T>} request */
  online = (request) => this.connected().then(request)

  /** Set if the cluster is a site, where much needs the hub. An observer does not know. */
  get site() {
    return this.client.site?.value
  }

  /** The locale, for dates and numbers. */
  get locale() {
    return this.host.locale
  }

  /** Whether what the user types is sent as Markdown. */
  get writesMarkdown() {
    return this.host.attribute('markdown') !== null
  }

  get headingLevel() {
    return Number.parseInt(this.host.attribute('heading-level') ?? '', 10) || 2
  }

  /** Returns a translated label. @type {import('./words.js').Say} */
  say = (key, values) => this.host.say(key, values)

  /** The user-facing text for an error. @param {unknown} error */
  errorText(error) {
    return this.say('failed', { why: causeText(this.say, Object(error)) })
  }

  /** Schedules a redraw. Calls before the next microtask are coalesced. */
  changed = () => {
    this.#namesakes = undefined
    this.#scheduleDraw()
  }

  #scheduleDraw() {
    if (this.#isStale) return
    this.#isStale = true
    queueMicrotask(() => {
      this.#isStale = false
      if (this.isClosed) return
      this.host.view?.draw()
      for (const [element, draw] of this.#extraViews) {
        if (element.isConnected) draw()
        else this.#extraViews.delete(element)
      }
      this.outlets.sweep()
    })
  }

  /**
   * Calls `draw` now, and on each redraw until the element leaves the document.
   * @param {Element} element @param {() => void} draw
   */
  keepDrawn(element, draw) {
    this.#extraViews.set(element, draw)
    draw()
  }

  /** Registers cleanup functions, which run when the view closes. @param {(() => void)[]} stops */
  onClose(...stops) {
    this.#cleanups.push(...stops)
  }

  /** The profile's name, or the application's name for the user, or the ID. @param {string} user */
  bareNameOf = (user) =>
    this.#profile(user).name ||
    this.host.extension('names')?.(user) ||
    this.foundNames.get(user) ||
    (DELETED.test(user) ? this.say('deletedUser') : user)

  /** Whether a user is a guest or a bot. @param {string} user */
  kindOf = (user) => this.#profile(user).kind ?? this.foundKinds.get(user)

  /** A user's name for a sentence, with the mark of a guest or bot. @param {string} user */
  nameOf = (user) => {
    const [name, kind] = [this.bareNameOf(user), this.kindOf(user)]
    if (!kind) return name
    const letters = [...name]
    const short = letters.length > MAX_MARKED_NAME ? `${letters.slice(0, MAX_MARKED_NAME).join('')}…` : name
    return this.say(kind === 'bot' ? 'botNamed' : 'guestNamed', { name: short })
  }

  /** A user's ID if another known user has a name that looks the same, and otherwise nothing. @param {string | undefined} user */
  namesakeId(user) {
    const name = user && user !== this.client.user && !DELETED.test(user) && this.bareNameOf(user)
    if (!name) return ''
    this.#namesakes ??= new Namesakes(this.client.conversations.value, [
      ...this.foundNames,
      ...[...this.#profiles.keys()].map((id) => /** @type {[string, string]} */ ([id, this.bareNameOf(id)])),
    ])
    return this.#namesakes.isShared(name) ? user : ''
  }

  /** The ID that a list of people shows under a user's name, if any. @param {string} user */
  listedId = (user) =>
    this.host.attribute('show-ids') !== null && this.bareNameOf(user) !== user ? user : this.namesakeId(user)

  /** A user's name, after its ID if it has a namesake: a long name is cut off. @param {string} user */
  distinctNameOf = (user) => (this.namesakeId(user) ? `(${isolate(user)}) ` : '') + this.nameOf(user)

  /** The URL of a user's picture; empty for none. @param {string} user */
  pictureOf(user) {
    return this.#avatars.url(pictureFile(this.#profile(user).picture, { profile: user }))
  }

  /** @param {string} id @returns {import('./extensions.js').AvatarSubject} */
  personOf(id) {
    return { id, kind: 'user', title: this.nameOf(id), url: this.pictureOf(id) }
  }

  /** The conversations that the list shows. @param {(row: Conversation) => boolean} [isOpen] an open one is listed also while it is empty */
  listed(isOpen) {
    const { client, host } = this
    const [label, filter] = [host.attribute('label'), host.extension('filter')]
    const hidesEmpty = host.attribute('hide-empty') !== null
    const unlisted = standIns(client)
    const rows = unlisted.length ? [...unlisted, ...client.conversations.value] : client.conversations.value
    if (!label && !filter && !hidesEmpty) return rows
    return rows.filter(
      (row) =>
        (!label || row.label === label) &&
        (!hidesEmpty || row.last || isOpen?.(row)) &&
        (!filter || callHostPage(() => filter(row))),
    )
  }

  /** What opens a row of `listed`. @param {import('./stand-ins.js').Row} row @returns {import('../roost.js').Target} */
  targetOf = (row) => (row.standIn && row.with && !row.tail ? { to: row.with } : { conversation: row.id })

  /** One of the user's conversations, also if it is hidden from the list. @param {string} id */
  rowOf(id) {
    const { client } = this
    return client.conversations.value.find((row) => row.id === id) ?? client.history(id).conversation
  }

  /**
   * A conversation's title and avatar.
   * @param {Conversation | undefined} row @param {string} [other] the other user, if there is no row yet
   * @returns {import('./extensions.js').AvatarSubject}
   */
  subjectOf(row, other = row?.with) {
    if (other) {
      const title = other === this.client.user ? this.say('self') : this.nameOf(other)
      return { ...this.personOf(other), title }
    }
    if (!row) return { id: '', kind: 'conversation', title: '', url: '' }
    const pair = this.isObserving
      ? Object.keys(row.reads).map(this.nameOf).map(isolate).join(', ')
      : row.title
    const title = row.kind === 'direct' ? pair : row.name || this.say('group')
    return {
      id: row.id,
      kind: 'conversation',
      title,
      url: this.#avatars.url(pictureFile(row.picture, { conversation: row.id })),
    }
  }

  /** @param {string} title @param {Node} content @param {{ wide?: boolean }} [options] */
  dialog(title, content, options) {
    const dialog = openDialog(title, content, {
      ...options,
      close: this.say('close'),
      parent: this.host.frame,
    })
    dialog.addEventListener('close', this.changed)
    return dialog
  }

  /** Shows a failure in a dialog that was closed while its request ran. @param {HTMLDialogElement} dialog */
  reopen(dialog) {
    if (dialog.open || this.isClosed) return
    this.host.frame.append(dialog)
    dialog.showModal()
    this.changed()
  }

  /**
   * Opens a dialog that is redrawn with the view.
   * @param {string} title
   * @param {(attempt: (action: Promise<unknown>) => void) => import('./render.js').Content[] | undefined} draw returning `undefined` closes the dialog; `attempt` shows an action's failure
   * @param {(() => void)[]} [stops] called when it closes
   * @returns {HTMLDialogElement}
   */
  liveDialog(title, draw, stops = []) {
    const content = el('div', { class: 'stack' })
    const dialog = this.dialog(title, content)
    let [failure, slow] = ['', 0]
    const attempt = async (/** @type {Promise<unknown>} */ action) => {
      const outcome = action.then(
        () => '',
        (error) => this.errorText(error),
      )
      if ((await within(SLOW_MS, outcome)) === undefined) {
        slow++
        this.changed()
        await outcome
        slow--
      }
      failure = await outcome
      if (failure) dialog.scrollTop = 0
      if (failure && !dialog.open && !this.isClosed)
        this.dialog(title, el('p', { class: 'failure' }, failure))
      this.changed()
    }
    for (const stop of stops) dialog.addEventListener('close', stop)
    this.keepDrawn(content, () => {
      const [children, hadFocus] = [draw(attempt), hasFocus(content)]
      if (!children) return dialog.close()
      render(content, [
        h('p', { class: 'failure', role: 'alert' }, failure),
        slow > 0 && h('p', { class: 'aside', role: 'status' }, this.say('continues')),
        ...children,
      ])
      if (hadFocus && !hasFocus(content)) dialog.querySelector('button')?.focus({ preventScroll: true })
    })
    return dialog
  }

  close() {
    this.isClosed = true
    for (const stop of this.#cleanups.splice(0)) stop()
    this.#avatars.close()
    this.host.closeDialogs()
    this.outlets.sweep()
  }

  /** @param {string} user */
  #profile(user) {
    let live = this.#profiles.get(user)
    if (!live && !this.isClosed) {
      live = this.client.profile(user)
      this.#profiles.set(user, live)
      // The other user with this name may already be drawn without an ID.
      if (this.#namesakes?.add(user, this.bareNameOf(user))) this.#scheduleDraw()
      const first = live.value
      this.onClose(live.subscribe((profile) => profile === first || this.changed()))
    }
    return live?.value ?? {}
  }
}
