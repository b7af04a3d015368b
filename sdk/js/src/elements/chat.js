// `<roost-chat>`: one conversation, with a list beside it unless the page names the conversation or has its own list.

import { announcer } from './announcer.js'
import { CHAT_STYLE } from './chat-style.js'
import { COMPOSER_STYLE } from './composer-style.js'
import { CONTENT_STYLE } from './content-style.js'
import { el, hasFocus, icon, isComposing, isShown } from './dom.js'
import { assign, hostOf, RoostElement, reflect } from './element.js'
import { MESSAGE_STYLE } from './message-style.js'
import { Notifier } from './notifier.js'
import { flush, schedule } from './page.js'
import { SearchPanel } from './search-panel.js'
import { SEARCH_STYLE } from './search-style.js'
import { ChatPane } from './talk.js'

/**
 * @typedef {import('../roost.js').Target} Target
 * @typedef {import('../types.js').Message} Message
 * @typedef {import('./extensions.js').Extensions} Extensions
 * @typedef {object} Annotation
 * @property {string} [label] a line above the message; consecutive messages with the same one share it
 * @property {string} [part] more part names for its bubble
 * @typedef {object} ChatPlace where the user is. Without fields, it is the list
 * @property {string} [conversation]
 * @property {string} [to] the other user of a direct conversation, which has no ID before its first message
 * @property {number} [thread] the `seq` of an open thread's root
 * @property {number} [seq] the message to which a link or a search has led
 * @property {true} [search] the search is shown, and no conversation
 * @typedef {object} State the element's state, which survives when its view is recreated
 * @property {Target} [target]
 * @property {boolean} isPending `target` was set and is not shown yet
 * @property {ChatPlace} [wanted] what `go` was given, until it is shown
 * @property {number} [seq] of the last jump
 * @property {string} user who opened `target`
 * @property {(message: Message) => Annotation | undefined} [annotate]
 */

/** The parts of the built-in list that the page can style through the chat. */
const LIST_PARTS =
  'list-header, search-button, new-chat, new-group, conversation, selected, avatar, unread, dialog, people, person-avatar, list-menu, go-to, browse, menu, menu-item'

export class RoostChat extends RoostElement {
  /** @override */
  static observedAttributes = [
    ...RoostElement.observedAttributes,
    'to',
    'conversation',
    'observe',
    'channels',
    'shortcuts',
    'notifies',
  ]

  /** @type {State} */
  #state = { isPending: false, user: '' }

  constructor() {
    super(CHAT_STYLE + MESSAGE_STYLE + CONTENT_STYLE + COMPOSER_STYLE + SEARCH_STYLE, (context) => {
      const state = this.#state
      const { user } = context.client
      if (state.user && state.user !== user && !state.isPending) state.target = this.#targetFromAttributes()
      state.user = user
      return new ChatView(context, this, state)
    })
  }

  /** The user whose direct conversation it opens. */
  get to() {
    return this.getAttribute('to') ?? ''
  }

  set to(user) {
    reflect(this, 'to', user)
  }

  /** The ID of the conversation that it opens. */
  get conversation() {
    return this.getAttribute('conversation') ?? ''
  }

  set conversation(id) {
    reflect(this, 'conversation', id)
  }

  /** The ID of a conversation that it shows without joining it, with a backend's token that is limited to it. */
  get observe() {
    return this.getAttribute('observe') ?? ''
  }

  set observe(id) {
    reflect(this, 'observe', id)
  }

  /** The open conversation, whether an attribute, a list or `open` selected it. */
  get target() {
    return this.#state.target
  }

  /** What is shown, for the page's address. `roost-place` reports each change. @returns {ChatPlace} */
  get place() {
    flush()
    return this.#view?.place ?? {}
  }

  /** The address of a conversation, a thread or a message. With it, they offer to copy a link. @returns {Extensions['linkOf']} */
  get linkOf() {
    return hostOf(this).properties.linkOf
  }

  set linkOf(linkOf) {
    assign(this, { linkOf })
  }

  /** Adds a label or part names to messages. It is called whenever one is drawn. */
  get annotate() {
    return this.#state.annotate
  }

  set annotate(annotate) {
    this.#state.annotate = annotate
    schedule(hostOf(this))
  }

  /** Draws the content of the page's own kinds of messages. @returns {Extensions['renderMessage']} */
  get renderMessage() {
    return hostOf(this).properties.renderMessage
  }

  set renderMessage(renderMessage) {
    assign(this, { renderMessage })
  }

  /** Renders the header's content, before its buttons. @returns {Extensions['renderHeader']} */
  get renderHeader() {
    return hostOf(this).properties.renderHeader
  }

  set renderHeader(renderHeader) {
    assign(this, { renderHeader })
  }

  /** Draws Markdown's code blocks and formulas. @returns {Extensions['renderCode']} */
  get renderCode() {
    return hostOf(this).properties.renderCode
  }

  set renderCode(renderCode) {
    assign(this, { renderCode })
  }

  /** Adds entries to a message's menu. @returns {Extensions['messageActions']} */
  get messageActions() {
    return hostOf(this).properties.messageActions
  }

  set messageActions(messageActions) {
    assign(this, { messageActions })
  }

  /** Changes or cancels a message before it is sent. @returns {Extensions['beforeSend']} */
  get beforeSend() {
    return hostOf(this).properties.beforeSend
  }

  set beforeSend(beforeSend) {
    assign(this, { beforeSend })
  }

  /** The reactions to choose from. @returns {Extensions['reactions']} */
  get reactions() {
    return hostOf(this).properties.reactions
  }

  set reactions(reactions) {
    assign(this, { reactions })
  }

  /** Opens a conversation, or none. The attributes stay as they are. @param {Target | string} [target] a string is a conversation's ID */
  open(target) {
    const { conversation, to } =
      typeof target === 'string' ? { conversation: target, to: '' } : (target ?? {})
    this.#state.target = conversation ? { conversation } : to ? { to } : undefined
    this.#state.isPending = true
    this.#state.wanted = this.#state.seq = undefined
    schedule(hostOf(this))
  }

  /** Shows what `place` has described. @param {ChatPlace} place */
  go(place) {
    this.open(/** @type {Target} */ (place))
    this.#state.wanted = place
    this.#state.seq = place.seq
  }

  /**
   * Loads the messages around one, however old it is, and highlights it. Waits for a connection if it needs one.
   * @param {number | { conversation: string, seq: number }} message a `seq` of the open conversation, or a message of any
   * @param {{ focus?: boolean }} [options] `focus: false` leaves the focus where it is
   * @returns {Promise<boolean>} `false` if the message is not available, or something else was opened meanwhile
   */
  async jumpTo(message, { focus = true } = {}) {
    const seq = Number(typeof message === 'object' ? message.seq : message)
    if (!Number.isSafeInteger(seq) || seq < 1) throw new RangeError('`seq` must be a positive integer')
    this.open(typeof message === 'object' ? message.conversation : this.target)
    this.#state.seq = seq
    const { target } = this
    // The caller may be about to insert the element.
    await undefined
    await hostOf(this).settled()
    return target === this.target && (this.#view?.jumpTo(seq, focus) ?? false)
  }

  /** Returns to the newest messages. */
  showNewest() {
    flush()
    this.#view?.mainPane.showNewest()
  }

  /**
   * Opens the search, and focuses its field. A chat without a list searches only its own conversation.
   * @param {string} [text]
   * @param {{ conversation?: string }} [options] by default it searches all conversations
   * @returns {Promise<boolean>} `false` if there is nothing to search yet
   */
  async search(text, { conversation } = {}) {
    // The caller may be about to insert the element.
    await undefined
    await hostOf(this).settled()
    flush()
    return this.#view?.search(conversation, text) ?? false
  }

  /** @override @param {string} name @param {string | null} before @param {string | null} value */
  attributeChangedCallback(name, before, value) {
    super.attributeChangedCallback(name, before, value)
    if (name === 'to') this.open(value ? { to: value } : this.#targetFromAttributes())
    if (name === 'conversation' || name === 'observe') this.open(value || this.#targetFromAttributes())
  }

  get #view() {
    return /** @type {ChatView | undefined} */ (hostOf(this).view)
  }

  /** @returns {Target | undefined} */
  #targetFromAttributes() {
    const [conversation, { to }] = [this.observe || this.conversation, this]
    return conversation ? { conversation } : to ? { to } : undefined
  }
}

/** The chat's layout: a sidebar (list or search) next to the conversation, or one at a time in a narrow chat. */
export class ChatView {
  #slot = el('slot')
  #sidebar = el('div', { class: 'side', part: 'sidebar' }, this.#slot)
  #paneContainer = el('div', { class: 'stage' })
  #placeholderText = el('p')
  #placeholder = el('div', { class: 'notice unchosen' }, icon('answer', 36), this.#placeholderText)
  /** @type {HTMLElement | undefined} */
  #builtInList
  #chat
  #state
  #search
  /** The pane beside the conversation, which is in the page while a thread is open. */
  #threadPane
  /** Whether the conversation was known at the last draw. A link's thread opens before it is. */
  #hadRow = false
  /** How many jumps run. One to a reply may open its thread. */
  #jumps = 0
  /** What a narrow chat returns to after a search. */
  #viewBefore = 'list'
  /** Whether the page was told that the open conversation is not shown. */
  #isCovered = false
  /** The place that the page was last told, as JSON. */
  #reportedPlace = ''
  /** @type {Notifier | undefined} */
  #notifier

  /** @param {import('./context.js').Context} context @param {RoostChat} chat @param {State} state */
  constructor(context, chat, state) {
    this.context = context
    this.#chat = chat
    this.#state = state
    state.isPending = true
    /** @type {import('./talk.js').ChatCallbacks} */
    const callbacks = {
      back: () => this.#showList(),
      hidden: () => this.#onConversationHidden(),
      search: () => this.search(this.mainPane.row?.id),
      jump: (seq) => this.jumpTo(seq, true),
      openThread: (root) => this.#openThread(root),
      showConversation: () => {
        this.#closeThread()
        return this.mainPane
      },
      closeThread: () => this.#closeThread(),
      annotate: (message) => state.annotate?.(message),
    }
    this.mainPane = new ChatPane(context, callbacks)
    this.#threadPane = new ChatPane(context, callbacks)
    this.#threadPane.element.part.add('thread-pane')
    this.#paneContainer.append(this.mainPane.element)
    this.#search = new SearchPanel(context, {
      jump: (message) => chat.jumpTo(message),
      leave: () => this.#leaveSearch(),
    })
    this.mainPane.element.addEventListener('keydown', (event) => {
      if (event.key !== 'Escape' || isComposing(event) || !this.#search.isOpen) return
      event.preventDefault()
      event.stopPropagation()
      this.#showList()
    })
    const shouldAnnounce = (/** @type {string} */ conversation) => {
      const list = context.host.partner
      return conversation === this.mainPane.row?.id || Boolean(list && !isShown(list.element))
    }
    this.element = el(
      'div',
      { class: 'panes' },
      this.#sidebar,
      this.#search.element,
      this.#paneContainer,
      this.#placeholder,
      announcer(context, shouldAnnounce),
    )
  }

  draw() {
    const { host, say } = this.context
    const { target, isPending, wanted } = this.#state
    const list = host.partner
    const needsList =
      (!list || list.element === this.#builtInList) &&
      !this.#chat.to &&
      !this.#chat.conversation &&
      !this.#chat.observe
    if (needsList && !this.#builtInList) {
      this.#builtInList = el('roost-conversations', { exportparts: LIST_PARTS, for: '' })
      this.#sidebar.append(this.#builtInList)
    } else if (!needsList) {
      this.#builtInList?.remove()
      this.#builtInList = undefined
    }
    this.#slot.hidden = !list?.isNested || needsList
    this.#paneContainer.hidden = !target
    this.#placeholder.hidden = Boolean(target)
    this.#placeholderText.textContent = say('choose')
    this.#state.isPending = false
    if (isPending) this.#viewBefore = this.element.dataset.view = target ? 'talk' : 'list'
    const isNew = isPending && this.mainPane.open(target)
    this.#state.wanted = undefined
    if ((isNew && !list) || (wanted && !target && !wanted.search)) this.#search.close()
    if (wanted?.search && list && !this.#search.isOpen) this.#search.open('')
    const { isOpen } = this.#search
    this.#sidebar.hidden = isOpen || (!needsList && this.#slot.hidden)
    this.element.classList.toggle('split', isOpen || !this.#sidebar.hidden)
    this.element.classList.toggle('searching', isOpen)
    const hadFocus = hasFocus(this.#threadPane.element)
    const thread = this.#threadPane.thread
    const isLost = this.#hadRow && !this.mainPane.row
    if (isNew || isLost || (wanted && wanted.thread !== thread)) this.#removeThread()
    if (wanted?.thread && target) this.#showThread(wanted.thread)
    this.#hadRow = Boolean(this.mainPane.row)
    this.mainPane.draw(isOpen)
    this.#threadPane.draw(isOpen)
    if (hadFocus && !this.#threadPane.thread) this.mainPane.focus()
    this.#search.draw(this.mainPane.row?.id)
    if (isPending) list?.view?.context.changed()
    if (isNew || (this.#isCovered && this.element.dataset.view === 'talk')) {
      this.#isCovered = false
      host.emit('roost-open', target ?? null)
    }
    this.#followNotifies()
    this.#reportPlace()
    if (!wanted?.seq || !target) return
    if (wanted.thread) this.#threadPane.jumpTo(wanted.seq, true)
    else this.jumpTo(wanted.seq, true)
  }

  /** @returns {ChatPlace} */
  get place() {
    const { target, seq } = this.#state
    const isCovered = this.element.dataset.view === 'list' && !isShown(this.#paneContainer)
    if (!target || isCovered) return this.#search.isOpen ? { search: true } : {}
    const conversation = target.conversation ?? this.mainPane.row?.id
    const fields = Object.entries({ conversation, to: target.to, thread: this.#threadPane.thread, seq })
    return Object.fromEntries(fields.filter(([, value]) => value))
  }

  #reportPlace() {
    if (this.#state.isPending) return
    const { place } = this
    if (JSON.stringify(place) === this.#reportedPlace) return
    this.#reportedPlace = JSON.stringify(place)
    this.context.host.emit('roost-place', place)
  }

  #followNotifies() {
    if (this.context.host.attribute('notifies') !== null)
      this.#notifier ??= new Notifier(this.context, (message) => this.#shows(message))
    else {
      this.#notifier?.close()
      this.#notifier = undefined
    }
  }

  /** Whether a message arrives in a pane that is on the screen. @param {Message} message */
  #shows({ conversation, thread }) {
    if (conversation !== this.mainPane.row?.id || this.context.host.frame.querySelector('dialog.full'))
      return false
    return isShown(
      thread && thread === this.#threadPane.thread ? this.#threadPane.element : this.mainPane.element,
    )
  }

  /** Tells the page if the list or the search has taken the conversation's place in a narrow chat. */
  #reportCovered() {
    this.#reportPlace()
    if (this.#isCovered || !this.#state.target || !isShown(this.element) || isShown(this.#paneContainer))
      return
    this.#isCovered = true
    this.context.host.emit('roost-open', null)
  }

  /** @param {string} [conversation] by default all @param {string} [text] */
  search(conversation, text) {
    const scope = this.context.host.partner ? (conversation ?? '') : this.mainPane.row?.id
    if (scope === undefined) return false
    if (!this.#search.isOpen) this.#viewBefore = this.element.dataset.view ?? 'list'
    this.#search.open(scope, text)
    this.element.dataset.view = 'list'
    this.draw()
    this.#reportCovered()
    this.#search.focus('field')
    return true
  }

  /** @param {number} seq @param {boolean} takesFocus */
  jumpTo(seq, takesFocus) {
    if (!isShown(this.mainPane.element)) this.#removeThread()
    this.#jumps += 1
    return this.mainPane.jumpTo(seq, takesFocus).finally(() => (this.#jumps -= 1))
  }

  focus() {
    if (isShown(this.mainPane.element)) this.mainPane.focus()
    else if (isShown(this.#threadPane.element)) this.#threadPane.focus()
    else this.#showList()
  }

  moved() {
    this.mainPane.moved()
    this.#threadPane.moved()
  }

  close() {
    this.#notifier?.close()
    this.#search.close()
    this.mainPane.close()
    this.#threadPane.close()
  }

  /** @param {number} root */
  #openThread(root) {
    if (!this.#jumps) this.#state.seq = undefined
    this.#showThread(root)
    this.draw()
    this.#threadPane.focus()
    return this.#threadPane
  }

  /** @param {number} root */
  #showThread(root) {
    const pane = this.#threadPane
    pane.open(this.#state.target, root)
    if (!pane.element.parentNode) this.#paneContainer.append(pane.element)
  }

  /** Returns whether a thread was open. */
  #closeThread() {
    const root = this.#threadPane.thread
    if (!root) return false
    this.#removeThread()
    this.#state.seq = undefined
    this.#reportPlace()
    this.mainPane.focusMessage(root)
    return true
  }

  #removeThread() {
    this.#threadPane.open(undefined)
    this.#threadPane.element.remove()
  }

  #showList() {
    this.element.dataset.view = 'list'
    this.#reportCovered()
    if (this.#search.isOpen) this.#search.focus('hit')
    else this.context.host.partner?.view?.focus()
  }

  #leaveSearch() {
    this.#search.close()
    this.element.dataset.view = this.#viewBefore
    this.draw()
    this.focus()
  }

  #onConversationHidden() {
    if (!this.context.host.partner) return this.focus()
    this.#chat.open()
    flush()
    this.#showList()
  }
}
