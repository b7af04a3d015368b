// One pane of a chat, for a conversation or a thread: its header, messages, typing indicator and composer.

import { isPair } from '../items.js'
import { Composer } from './composer.js'
import { openDetails } from './details.js'
import { isolate } from './direction.js'
import { dots, el, hasFocus, icon, isTouch, watchFocus } from './dom.js'
import { Draft } from './draft.js'
import { FORWARDED, hasWholeHistory } from './facts.js'
import { onFilesDropped, onFilesPasted } from './file-input.js'
import { drawJoin } from './join.js'
import { drawPins } from './pins.js'
import { findBySeq } from './quote.js'
import { isLoadedAfter, messagesAfter, ReadTracker } from './reading.js'
import { drawRefused } from './refused.js'
import { h, render } from './render.js'
import { may, mayChange, whyReadOnly } from './rights.js'
import { PaneHeader } from './talk-header.js'
import { Transcript } from './transcript.js'
import { showUnread, unreadBadge } from './unread.js'

/**
 * @typedef {import('../types.js').Message} Message
 * @typedef {import('../roost.js').Target} Target
 * @typedef {object} ChatCallbacks callbacks into the chat that contains the pane
 * @property {() => void} back shows the list
 * @property {() => void} hidden the conversation has left the list
 * @property {() => void} search
 * @property {(seq: number) => void} jump shows a message in the conversation's pane
 * @property {(root: number) => ChatPane} openThread
 * @property {() => ChatPane} showConversation closes a thread
 * @property {() => boolean} closeThread returns whether one was open
 * @property {(message: Message) => import('./chat.js').Annotation | undefined} annotate
 */

const LONGEST_TIMEOUT = 2 ** 31 - 1

export class ChatPane {
  element = el('section', { class: 'talk' })
  /** The `seq` of the thread's root, if this pane shows a thread. @type {number | undefined} */
  thread
  /** @type {Target | undefined} */
  #target
  /** @type {Draft | undefined} */
  #draft
  /**
   * The state of the access check for a conversation that is not in the user's list.
   * @type {'asked' | 'previewed' | 'refused' | undefined}
   */
  #access
  /** The row as it was while the user was a member. @type {import('../types.js').Conversation | undefined} */
  #formerRow
  /** Whether the user has scrolled down from the first unread message. Jumping past it marks nothing as read. */
  #isScrollingThroughUnread = false
  #sawFirstUnread = false
  /** Jumps that wait for the conversation to be known. @type {(() => void)[]} */
  #pendingJumps = []
  /** Runs until the user's mute ends. @type {ReturnType<typeof setTimeout> | undefined} */
  #muteTimer
  /** Refused messages that are being sent again or edited: a second click does nothing. @type {WeakSet<Message>} */
  #retried = new WeakSet()

  #empty = el('p', { class: 'notice empty', tabIndex: -1 })
  #typist = el('span')
  #typing = el('p', { class: 'typing nobody', part: 'typing' }, dots(), this.#typist)
  #end = el('div', { class: 'end' }, this.#typing)
  #failure = el('p', { class: 'failure', role: 'alert' })
  #unreadBelow = unreadBadge()
  #newestLabel = el('span', { class: 'hidden-text' })
  #newestButton = el(
    'button',
    { class: 'newest', part: 'newest', type: 'button', hidden: true },
    icon('down'),
    this.#newestLabel,
    this.#unreadBelow,
  )
  #context
  #chat
  #header
  #composer
  #transcript
  #readTracker

  /** @param {import('./context.js').Context} context @param {ChatCallbacks} chat */
  constructor(context, chat) {
    const { client } = context
    this.#context = context
    this.#chat = chat
    this.#header = new PaneHeader(context, {
      ...chat,
      details: (row) =>
        openDetails(context, row, {
          markUnread: () => this.#markUnread(),
          left: this.#onLeftCallback(),
        }),
    })
    this.#composer = new Composer(context, {
      row: () => this.row,
      send: (message, isOpen) => this.#send(message, isOpen),
      leave: chat.closeThread,
      lastOwn: () =>
        may(this.row, 'edit')
          ? this.#transcript.messages
              .filter((message) => mayChange(message, client.user) && !message.data?.[FORWARDED])
              .pop()
          : undefined,
      find: (seq) => this.find(seq),
    })
    this.#transcript = new Transcript(context, this.#rowCallbacks(), {
      annotate: chat.annotate,
      dividerSeq: () => this.#readTracker.divider,
      onEndKey: () => {
        this.showNewest()
        this.#composer.input.focus()
      },
      onScroll: (isAtEnd) => {
        if (isAtEnd && hasFocus(this.#newestButton)) this.focus()
        this.#newestButton.hidden = isAtEnd
        this.#readTracker.scheduleMarkRead()
      },
    })
    this.#readTracker = new ReadTracker(context, this.#end, () => {
      const { messages, pendingNavigation } = this.#transcript
      if (!this.#target || pendingNavigation) return undefined
      const history = client.history(this.#target)
      const [[first, last], { source }, read] = [
        this.#transcript.log.visibleRange,
        this.#transcript,
        this.row?.read ?? 0,
      ]
      // Unsent messages come last, and may fill the pane. Quiet replies have no row, and are read with the rest.
      const reached = this.thread ? messages : (source?.value ?? [])
      if (this.#newestButton.hidden)
        return first?.place ? undefined : { history, messages: reached, thread: this.thread }
      if (!this.thread && first && source && isLoadedAfter(source, read))
        this.#sawFirstUnread ||= first.seq <= (messagesAfter(messages, read)[0]?.seq ?? 0)
      return last && this.#isScrollingThroughUnread
        ? { history, messages: messages.slice(0, messages.lastIndexOf(last) + 1) }
        : undefined
    })
    this.#listen()
  }

  #listen() {
    const { element } = this
    const { client, changed } = this.#context
    const attach = (/** @type {File[]} */ files) => this.#composer.attach(files)
    onFilesDropped(element, attach)
    onFilesPasted(element, attach)
    this.#newestButton.onclick = () => this.showNewest()
    this.#transcript.element.addEventListener('keydown', (event) => {
      if (event.key !== 'Escape' || !this.#chat.closeThread()) return
      event.preventDefault()
      event.stopPropagation()
    })
    const onUserScroll = () => {
      this.#isScrollingThroughUnread = this.#sawFirstUnread
      this.#readTracker.scheduleMarkRead()
    }
    for (const type of ['pointerdown', 'wheel', 'keydown'])
      this.#transcript.element.addEventListener(type, onUserScroll, { passive: true })
    // Use the capture phase, to run before an action's own handler sets a new highlight or error.
    for (const type of ['click', 'keydown'])
      element.addEventListener(type, () => this.#clearHighlightAndError(), { capture: true })
    // Refit the composer when the width changes. Stop recording when the pane is hidden, so the microphone is never on
    // unseen.
    const resizeObserver = new ResizeObserver(() =>
      element.clientWidth ? this.#composer.fitHeight() : this.#composer.stopRecording(),
    )
    resizeObserver.observe(element)
    this.#context.onClose(
      () => resizeObserver.disconnect(),
      client.conversations.subscribe(changed),
      client.online.subscribe(changed),
    )
  }

  /** @returns {import('./actions.js').PaneCallbacks} */
  #rowCallbacks() {
    const chat = this.#chat
    return {
      answer: (message) => {
        const pane = message.thread && !this.thread ? this.#paneFor(message) : this
        pane.#composer.replyTo(message)
      },
      edit: (message) => this.#composer.edit(message),
      rewrite: (message) => this.#retry(message, () => this.#paneFor(message).#composer.restore(message)),
      resend: (message) =>
        this.#retry(message, async () => {
          const {
            conversation: _,
            seq,
            place,
            client_id,
            error,
            error_message,
            error_reason,
            ...content
          } = message
          await this.#send(
            /** @type {import('./extensions.js').Outgoing} */ ({
              files: [],
              ...content,
              ...(error === 'restored' && { reply_to: undefined }),
              to: undefined,
              ...this.#target,
            }),
            true,
          )
          return true
        }),
      jump: (seq) =>
        this.thread && !findBySeq(this.#transcript.messages, seq) ? chat.jump(seq) : this.jumpTo(seq, true),
      thread: chat.openThread,
      markUnread: (seq) => this.#markUnread(seq),
      attempt: (action) => this.#attempt(action),
    }
  }

  /**
   * The conversation's entry in the list. A direct conversation has none before its first message.
   * @returns {import('../types.js').Conversation | undefined}
   */
  get row() {
    return this.#transcript.source?.conversation
  }

  /** The conversation's ID, also if the user is not a member. */
  get conversation() {
    return this.row?.id ?? this.#target?.conversation
  }

  /** The other user, if `{ to }` names this conversation. */
  get #peer() {
    return this.row && isPair(this.row) ? this.row.with : undefined
  }

  /**
   * A message of this conversation: `null` if it is gone, `undefined` while loading.
   * @param {number} seq @returns {Message | null | undefined}
   */
  find(seq) {
    return this.#transcript.find(seq)
  }

  /**
   * Opens a conversation or thread. Returns whether it differs from the one that was open.
   * @param {Target | undefined} target @param {number} [thread]
   */
  open(target, thread) {
    const { row } = this
    const isSame = target?.to
      ? target.to === (this.#target?.to ?? this.#peer)
      : target?.conversation === (this.#target?.conversation ?? row?.id) && !target === !this.#target
    this.#readTracker.isPaused = false
    if (isSame && thread === this.thread) return false
    this.#target = target
    this.thread = thread
    this.#access = this.#draft = this.#formerRow = undefined
    this.#clearHighlightAndError()
    this.#readTracker.reset()
    this.#isScrollingThroughUnread = this.#sawFirstUnread = false
    this.#composer.open()
    this.#transcript.open(target, thread)
    this.#resumeJumps()
    return true
  }

  /**
   * Focuses the pane. On a touch screen it avoids the text field, whose keyboard would cover the messages.
   * @param {FocusOptions} [options]
   */
  focus(options) {
    const { element, input } = this.#composer
    const { title } = this.#header
    const isLost = this.#access === 'refused' && !this.#empty.hidden
    const text = title.hidden || isLost ? this.#empty : title
    ;(!element.hidden && !input.hidden && !isTouch() ? input : text).focus(options)
  }

  /** Focuses a message if it is on the screen, or else the pane. @param {number} seq */
  focusMessage(seq) {
    const message = findBySeq(this.#transcript.messages, seq)
    if (!message || !this.#transcript.log.focus(message)) this.focus()
  }

  moved() {
    this.#transcript.log.restoreScroll()
  }

  close() {
    this.#composer.close()
    this.open(undefined)
    this.#transcript.log.close()
    clearTimeout(this.#muteTimer)
  }

  showNewest() {
    this.#clearHighlightAndError()
    this.#transcript.showNewest()
  }

  /** Shows a message of this conversation, however old it is. @param {number} seq @param {boolean} takesFocus @returns {Promise<boolean>} */
  async jumpTo(seq, takesFocus) {
    const { client, say } = this.#context
    const target = this.#target
    if (!target) return false
    const isCurrent = this.#transcript.startNavigation('jump')
    this.#isScrollingThroughUnread = this.#sawFirstUnread = false
    const isUnknown = () =>
      target.to
        ? !this.row && client.status.value.state !== 'online'
        : !this.#isMember && this.#access !== 'refused' && this.#access !== 'previewed'
    while (isCurrent() && isUnknown())
      await new Promise((resolve) => this.#pendingJumps.push(() => resolve(0)))
    if (!isCurrent()) return false
    const isShown = Boolean(this.row) && (await this.#transcript.jumpTo(seq, takesFocus, isCurrent))
    const root = isShown ? undefined : this.#transcript.omitted(seq)?.thread
    if (root && isCurrent()) await this.#transcript.jumpTo(root, false, isCurrent)
    if (!isCurrent()) return false
    this.#transcript.startNavigation()
    this.#readTracker.scheduleMarkRead()
    if (root) return this.#chat.openThread(root).jumpTo(seq, takesFocus)
    if (!isShown && this.row) this.#failure.textContent = say('absent')
    return isShown
  }

  /** Draws what changed: messages, ticks, who types, who is online. @param {boolean} isSearching */
  draw(isSearching) {
    const target = this.#target
    if (!target) return
    const context = this.#context
    const { client, say, nameOf } = context
    const { row, thread } = this
    const hasLostFocus = watchFocus(this.element)
    this.#checkAccess()
    const draft = this.#openDraft(target)
    const other = row?.with ?? target.to
    const names = { title: context.subjectOf(row, other).title, name: nameOf(client.user) }
    const readOnly = this.#whyReadOnly()
    const isJoinable = row?.preview && !row.terms?.archived
    const attempt = (/** @type {Promise<unknown>} */ action) => this.#attempt(action)
    this.#composer.element.hidden = this.#access === 'refused' || Boolean(readOnly)
    if (this.#composer.element.hidden) this.#composer.stopRecording()
    render(this.element, [
      this.#header.draw(row ?? this.#lostRow, other, { isThread: Boolean(thread), isSearching }),
      !thread && drawPins(context, this),
      this.#lacksEarlier && h('p', { class: 'aside partial', role: 'status' }, say('earlierOffline')),
      h('div', { class: 'scene' }, this.#transcript.element, this.#empty, this.#newestButton),
      this.#end,
      this.#failure,
      drawRefused(context, this, this.#transcript.messages, attempt),
      isJoinable
        ? drawJoin(context, row, attempt)
        : readOnly && h('p', { class: 'read-only', part: 'read-only', role: 'status' }, readOnly),
      this.#composer.element,
    ])
    this.#composer.draw(
      say(thread ? 'writeThread' : 'write'),
      say(thread ? 'writeThreadTo' : 'writeTo', names),
    )
    if (!thread) this.#updateUnreadDivider(target, draft)
    this.#drawMessages(target, names)
    this.element.ariaLabel = say(thread ? 'threadOf' : 'chatWith', names)
    this.element.dataset.drop = readOnly || say(may(row, 'attach') ? 'dropHere' : 'noFiles')
    clearTimeout(this.#muteTimer)
    const muteRemainingMs = (row?.muted_until_ms ?? 0) - Date.now()
    if (muteRemainingMs >= 0)
      this.#muteTimer = setTimeout(context.changed, Math.min(muteRemainingMs + 1, LONGEST_TIMEOUT))
    if (hasLostFocus()) this.focus({ preventScroll: true })
    this.#resumeJumps()
  }

  get #isMember() {
    return Boolean(this.row && !this.row.preview)
  }

  /** What the header shows of a conversation that the user has lost. @returns {import('../types.js').Conversation | undefined} */
  get #lostRow() {
    const row = this.#formerRow ?? this.#context.listed().find(({ id }) => id === this.#target?.conversation)
    return row && { ...row, may: [], member_count: undefined, preview: true }
  }

  /** Why there is no composer; empty if there is one, or if the empty pane says why. */
  #whyReadOnly() {
    const [context, { row }] = [this.#context, this]
    if (this.#access === 'refused')
      return this.#transcript.source?.value.length ? context.say('noLongerMember') : ''
    return this.#composer.isEditing && !row?.preview ? '' : whyReadOnly(context, row)
  }

  /** What a pane without messages says. @param {Target} target @returns {import('./words.js').Key} */
  #emptyLabel(target) {
    const { row, thread } = this
    if (this.#access === 'refused') return this.#formerRow ? 'noLongerMember' : 'notMember'
    const isOnline = this.#context.client.status.value.state === 'online'
    if (row ? this.#transcript.source?.more : !target.to || !isOnline) return 'loading'
    if (row?.preview && !row.readable) return 'joinToRead'
    if (thread && this.find(thread) === null) return 'absent'
    if (!thread && this.#missingCount) return this.#missingCount === 1 ? 'gone' : 'goneMany'
    return may(row, 'write') ? 'nothing' : 'noMessages'
  }

  /** How many messages an empty conversation once had. */
  get #missingCount() {
    const { row } = this
    return row && !row.last && hasWholeHistory(row) ? Math.max(0, row.tail - (row.cleared_to ?? 0)) : 0
  }

  /** Whether earlier messages are not stored, and no node can be reached. */
  get #lacksEarlier() {
    const isStored = !this.thread && (this.row?.from ?? 1) <= 1
    return Boolean(this.#context.client.status.value.error && this.#transcript.source?.more && !isStored)
  }

  /** @param {Target} target @param {{ title: string }} names */
  #drawMessages(target, names) {
    const { say, nameOf } = this.#context
    const { row, thread } = this
    this.#transcript.draw()
    const { element: log, messages } = this.#transcript
    const isRefused = this.#access === 'refused'
    this.#empty.hidden = messages.length > 0
    this.#empty.role = isRefused ? 'alert' : null
    render(this.#empty, [!messages.length && say(this.#emptyLabel(target), { n: this.#missingCount })])
    const typists = (row?.typing ?? []).map(nameOf).map(isolate).join(', ')
    this.#typing.classList.toggle('nobody', !typists)
    if (typists) this.#typist.textContent = say('typing', { name: typists })
    // The ARIA role `feed` requires at least one article.
    log.role = messages.length ? 'feed' : 'group'
    log.ariaLabel = say(thread ? 'threadMessages' : 'messages', names)
    this.#newestLabel.textContent = say('newest')
    showUnread(say, this.#unreadBelow, thread ? 0 : (row?.unread ?? 0))
  }

  /**
   * Opens the draft. A direct conversation's draft is keyed by the peer, and moves there once the peer is known.
   * @param {Target} target
   */
  #openDraft(target) {
    const [to, old, { thread }] = [this.#peer, this.#draft, this]
    const draft = Draft.of(this.#context.client, to ? { to } : target, thread)
    if (old && old !== draft && old.value.body && !draft.value.body) {
      draft.set({ body: old.value.body })
      old.set({ body: '' })
    }
    this.#draft = draft
    this.#composer.open({ draft, address: { ...target, thread } })
    return draft
  }

  /** @param {Target} target @param {Draft} draft */
  #updateUnreadDivider(target, draft) {
    const [readTracker, transcript, { row }] = [this.#readTracker, this.#transcript, this]
    if (
      !readTracker.update(this.#context.client.history(target), transcript.log.atEnd) ||
      transcript.pendingNavigation === 'jump'
    )
      return
    // The server knows only that the conversation was marked as unread. The local draft records at which message.
    const placeDivider = () => {
      if (target !== this.#target || !row) return
      readTracker.divider = Math.min(
        readTracker.divider ?? Infinity,
        row.read,
        (draft.value.unreadFrom ?? (row.last?.seq || row.tail)) - 1,
      )
      if (draft.value.unreadFrom) draft.set({ unreadFrom: undefined })
    }
    transcript.scrollToUnread(row?.marked_unread ? draft.loaded.then(placeDivider) : undefined)
  }

  /** @param {number} [seq] */
  #markUnread(seq = this.row?.last?.seq || this.row?.tail) {
    if (!this.row || !seq) return
    this.#readTracker.isPaused = true
    this.#readTracker.divider = seq - 1
    this.#draft?.set({ unreadFrom: seq })
    this.#context.changed()
    this.#attempt(this.#context.client.markUnread({ conversation: this.row.id, seq }))
  }

  #resumeJumps() {
    for (const resume of this.#pendingJumps.splice(0)) resume()
  }

  /**
   * Asks the server about a conversation that is not in the list: it may not be synced yet, or the user may not be a
   * member. Then it is previewed if it is listed.
   */
  #checkAccess() {
    const { client, changed } = this.#context
    const target = this.#target
    if (this.#isMember) [this.#access, this.#formerRow] = [undefined, this.row]
    // The conversation's pane has asked.
    else if (this.thread && this.row) this.#access = 'previewed'
    if (this.#isMember || this.#access || !target?.conversation) return
    this.#access = 'asked'
    // The messages around an earlier jump would be loaded again.
    if (this.#formerRow) this.#transcript.open(target, this.thread)
    const { conversation } = target
    client.conversation(conversation).catch(async () => {
      const listing = await client.preview(conversation).catch(() => undefined)
      if (target !== this.#target) return
      this.#access = listing ? 'previewed' : 'refused'
      changed()
    })
  }

  /** Returns a callback that tells the chat that this conversation has left the list, unless another is open by then. */
  #onLeftCallback() {
    const target = this.#target
    return () => {
      if (target === this.#target) this.#chat.hidden()
    }
  }

  /** @param {import('./extensions.js').Outgoing} message @param {boolean} isOpen */
  #send(message, isOpen) {
    const { client, host } = this.#context
    let onAccepted = () => {}
    const accepted = new Promise((resolve) => (onAccepted = () => resolve(undefined)))
    const sent = client.send(message, { onAccepted })
    // The log shows a message that is only in memory too, and says what that means.
    const known = new Set(client.outbox.value.map(({ client_id }) => client_id))
    const stop = client.outbox.subscribe(
      (entries) =>
        entries.some(({ durable, client_id }) => durable === false && !known.has(client_id)) && onAccepted(),
    )
    if (isOpen) {
      this.#readTracker.isPaused = false
      this.#readTracker.divider = undefined
      this.showNewest()
    }
    host.emit('roost-send', { message, sent })
    return Promise.race([accepted, sent]).finally(stop)
  }

  /**
   * The pane in which to answer or rewrite a message. A thread accepts no replies once its root is gone.
   * @param {Message} message @returns {ChatPane}
   */
  #paneFor({ thread }) {
    if (!thread) return this
    return this.find(thread) === null ? this.#chat.showConversation() : this.#chat.openThread(thread)
  }

  /**
   * Discards a refused message once `move` has resent it or put it back in the composer.
   * @param {Message} message @param {() => Promise<boolean>} move
   */
  async #retry(message, move) {
    if (this.#retried.has(message)) return
    this.#retried.add(message)
    const moved = move()
    this.#attempt(moved)
    if (await moved.catch(() => false)) this.#attempt(this.#context.client.discard(message))
    else this.#retried.delete(message)
  }

  /** Shows the error if an action fails. @param {Promise<unknown>} action */
  #attempt(action) {
    action.catch((error) => {
      this.#failure.textContent = this.#context.errorText(error)
    })
  }

  /** Removes the highlight and the last failure. */
  #clearHighlightAndError() {
    this.#failure.textContent = ''
    if (!this.#transcript.highlightedSeq) return
    this.#transcript.highlightedSeq = 0
    this.#context.changed()
  }
}
