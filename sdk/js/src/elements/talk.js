// One conversation: its messages or one of its threads, who types, and the place to write.

import { Attached } from './attached.js'
import { Composer } from './composer.js'
import { isolate } from './direction.js'
import { el, hasFocus, icon, isShown, watchFocus } from './dom.js'
import { takeDropped, takePasted } from './file-input.js'
import { Log } from './log.js'
import { drawMessage, factsOf, mayChange } from './message.js'
import { find, Quoted, readable } from './quote.js'
import { openReport } from './report.js'
import { TalkHeader } from './talk-header.js'
import { showUnread, unreadBadge } from './unread.js'

/**
 * @typedef {import('../types.js').Message} Message
 * @typedef {import('../roost.js').Target} Target
 * @typedef {import('../history.js').History | import('../excerpt.js').Excerpt} List
 * @typedef {{ list: List, stop: () => void }} Followed
 * @typedef {{ back: () => void, hidden: () => void, search: () => void }} Chat
 *   called to show the list, when the conversation has left it, and to search the conversation
 */

/** A message counts as read once it was on the screen for so long, in milliseconds. */
const GLANCE = 500
/** Messages that are fetched at once for who scrolls up. */
const PAGE = 200

export class Talk {
  #context
  #state
  /** @type {Target | undefined} */
  #target
  /** Those of the log. @type {Message[]} */
  #messages = []
  /** The conversation's newest messages, or those around one that was jumped to. @type {Followed | undefined} */
  #main
  /** The replies that are shown in their place, with the message that starts the thread. @type {(Followed & { root: number }) | undefined} */
  #thread
  /** Counts what was asked to be shown: a jump that took longer than the next wish is dropped. */
  #wishes = 0
  /** The sequence that was jumped to, until the user does something. */
  #highlighted = 0
  /** Whether a node was asked about a conversation that the list lacks. @type {'asked' | 'refused' | undefined} */
  #access
  /** Jumps that wait for the conversation to be known. @type {(() => void)[]} */
  #waiting = []
  /** Outgoing messages keep their row when they get their place in the conversation. @type {Set<string>} */
  #sentHere = new Set()
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #timer
  /** The message that `#timer` waits to mark. @type {Message | undefined} */
  #glanced
  /** Whether the end of the log is inside the window. */
  #isInView = false

  #header = new TalkHeader()
  #log = el('div', { class: 'log', part: 'log' })
  #empty = el('p', { class: 'notice empty', tabIndex: -1 })
  #typist = el('span')
  #typing = el('p', { class: 'typing nobody', part: 'typing' }, dots(), this.#typist)
  #failure = el('p', { class: 'failure', role: 'alert' })
  #below = unreadBadge()
  #toNewest = el('span', { class: 'hidden-text' })
  #newest = el(
    'button',
    { class: 'newest', part: 'newest', type: 'button', hidden: true },
    icon('down'),
    this.#toNewest,
    this.#below,
  )
  #composer
  #quoted
  #rows

  /**
   * @param {import('./context.js').Context} context
   * @param {import('./chat.js').State} state
   * @param {Chat} chat
   */
  constructor(context, state, chat) {
    const { client } = context
    this.#context = context
    this.#state = state
    this.#composer = new Composer(context, state.drafts, {
      send: (message) => this.#send(message),
      edit: ({ conversation, seq }, body) => this.#attempt(client.edit({ conversation, seq, body })),
      typing: () => this.row && client.typing(this.row.id),
      leave: () => this.#leaveThread(),
      lastOwn: () => this.#messages.filter((message) => mayChange(message, client.user)).pop(),
      find: (seq) => this.#find(seq),
    })
    this.element = el(
      'section',
      { class: 'talk' },
      this.#header.element,
      el('div', { class: 'scene' }, this.#log, this.#empty, this.#newest),
      this.#typing,
      this.#failure,
      this.#composer.element,
    )
    this.#quoted = new Quoted((conversation, seq) => client.message(conversation, seq), context.changed)
    const attached = new Attached(context)
    this.#rows = new Log(this.#log, {
      key: (/** @type {Message} */ message) => this.#keyOf(message),
      state: (message, index) => JSON.stringify([this.#facts(index), message.error, context.tag]),
      draw: (message, index, node) =>
        drawMessage(
          context,
          node,
          message,
          this.#facts(index),
          this.#actions(message),
          attached.draw(node, message),
        ),
      drop: (node) => attached.drop(node),
      top: () => this.#older(),
      bottom: () => this.#history?.newer(PAGE).catch(() => {}),
      end: () => {
        this.showNewest()
        this.#composer.input.focus()
      },
      moved: (end) => {
        if (end && hasFocus(this.#newest)) this.focus()
        this.#newest.hidden = end
        this.#glance()
      },
    })
    this.#listen(chat)
  }

  /** @param {Chat} chat */
  #listen(chat) {
    const { element } = this
    const { client, changed } = this.#context
    const attach = (/** @type {File[]} */ files) => this.#composer.attach(files)
    takeDropped(element, attach)
    takePasted(element, attach)
    this.#newest.onclick = () => this.showNewest()
    this.#header.back.onclick = chat.back
    this.#header.search.onclick = chat.search
    this.#header.leave.onclick = () => this.#leaveThread()
    this.#header.pin.onclick = () => {
      if (this.row) this.#attempt(client.arrange(this.row.id, { pinned: !this.row.pinned }))
    }
    this.#header.hide.onclick = () => {
      const target = this.#target
      const leave = () => target === this.#target && !this.#context.isClosed && chat.hidden()
      if (this.row) this.#attempt(client.arrange(this.row.id, { hidden: true }).then(leave))
    }
    this.#log.addEventListener('keydown', (event) => {
      if (event.key !== 'Escape' || !this.#leaveThread()) return
      event.preventDefault()
      event.stopPropagation()
    })
    // Before the action's own handler, which may highlight or fail again.
    for (const type of ['click', 'keydown'])
      element.addEventListener(type, () => this.#dismiss(), { capture: true })

    const glance = () => this.#glance()
    document.addEventListener('visibilitychange', glance)
    const sight = new IntersectionObserver((entries) => {
      this.#isInView = entries[entries.length - 1].isIntersecting
      glance()
    })
    sight.observe(this.#typing)
    // What is written takes other lines in another width.
    const width = new ResizeObserver(() => this.#composer.fit())
    width.observe(element)
    this.#context.own(
      () => document.removeEventListener('visibilitychange', glance),
      () => sight.disconnect(),
      () => width.disconnect(),
      client.conversations.subscribe(changed),
      client.online.subscribe(changed),
      .../** @type {const} */ (['edit', 'recall', 'reaction']).map((event) =>
        client.on(event, (message) => this.#quoted.renew(message)),
      ),
    )
  }

  /** What the buttons of a message do. @param {Message} message */
  #actions(message) {
    const { client } = this.#context
    const { conversation, seq } = message
    return {
      answer: () => this.#composer.answer(message),
      edit: () => this.#composer.edit(message),
      recall: () => this.#attempt(client.recall(message)),
      discard: () => this.#attempt(client.discard(message)),
      original: () => this.jumpTo(message.reply_to ?? 0, true),
      thread: () => this.#openThread(message.thread ?? seq),
      report: () => openReport(this.#context, (reason) => client.report({ ...message, reason })),
      /** @type {import('./reactions.js').React} */
      react: (text, on) => this.#attempt(client.react(conversation, seq, text, on)),
    }
  }

  get #history() {
    return (this.#thread ?? this.#main)?.list
  }

  /** The conversation as the list has it; none before the first message to somebody. */
  get row() {
    return this.#history?.conversation
  }

  /** Returns whether that is another conversation than before. @param {Target | undefined} target */
  open(target) {
    const { row } = this
    const isSame = target?.to
      ? target.to === (this.#target?.to ?? row?.with)
      : target?.conversation === (this.#target?.conversation ?? row?.id) && !target === !this.#target
    if (isSame) return false
    this.#target = target
    this.#access = undefined
    this.#quoted.clear()
    this.#sentHere.clear()
    this.#dismiss()
    this.#show(target && this.#follow(this.#context.client.history(target)))
    return true
  }

  /** On a touch screen the field is left alone, since its keyboard would cover the messages. @param {FocusOptions} [options] */
  focus(options) {
    const isWritable = !this.#composer.element.hidden && !matchMedia('(pointer: coarse)').matches
    const { title } = this.#header
    ;(isWritable ? this.#composer.input : title.hidden ? this.#empty : title).focus(options)
  }

  moved() {
    this.#rows.restore()
  }

  close() {
    this.#composer.close()
    this.#target = undefined
    this.#show(undefined)
    this.#quoted.clear()
    this.#rows.close()
    clearTimeout(this.#timer)
  }

  showNewest() {
    this.#wishes += 1
    this.#dismiss()
    if (this.#target && this.#history?.moreNewer)
      this.#show(this.#follow(this.#context.client.history(this.#target)))
    this.#rows.end()
  }

  /** Shows a message of this conversation, however old it is. @param {number} seq @param {boolean} takesFocus */
  async jumpTo(seq, takesFocus) {
    const { client, say } = this.#context
    const target = this.#target
    if (!target) return false
    const wish = ++this.#wishes
    const isUnknown = () =>
      !this.row && (target.to ? client.status.value.state !== 'online' : this.#access !== 'refused')
    while (wish === this.#wishes && isUnknown())
      await new Promise((resolve) => this.#waiting.push(() => resolve(0)))
    if (wish !== this.#wishes || !this.row) return false

    this.#drawRows()
    if (!find(this.#messages, seq) && find(this.#main?.list.value ?? [], seq)) this.#show(this.#main)
    else if (!find(this.#messages, seq)) {
      const around = this.#follow(client.history(target, { around: seq }))
      if (!around.list.value.length) await around.list.older().catch(() => {})
      if (wish === this.#wishes && find(around.list.value, seq)) this.#show(around)
      else {
        around.stop()
        if (wish === this.#wishes) this.#failure.textContent = say('absent')
        return false
      }
    }
    this.#highlighted = seq
    this.#drawRows()
    const message = find(this.#messages, seq)
    if (message) this.#rows.lead(message, takesFocus)
    return Boolean(message)
  }

  /** Draws what changed: messages, ticks, who types, who is online. @param {boolean} isSearching */
  draw(isSearching) {
    const target = this.#target
    if (!target) return
    const { client, say, nameOf } = this.#context
    const { row } = this
    const hasLostFocus = watchFocus(this.element)
    this.#checkAccess()
    this.#drawRows()
    const isThread = Boolean(this.#thread)
    const isRefused = this.#access === 'refused'
    const title = this.#header.draw(this.#context, row, row?.with ?? target.to, { isThread, isSearching })
    const name = nameOf(client.user)
    const isLoading = row ? this.#history?.more : !target.to || client.status.value.state !== 'online'
    this.#empty.hidden = this.#messages.length > 0
    this.#empty.role = isRefused ? 'alert' : null
    const empty = say(isRefused ? 'notMember' : isLoading ? 'loading' : 'nothing')
    if (this.#empty.textContent !== empty) this.#empty.textContent = empty
    const typists = (row?.typing ?? []).map(nameOf).map(isolate).join(', ')
    this.#typing.classList.toggle('nobody', !typists)
    if (typists) this.#typist.textContent = say('typing', { name: typists })
    // A feed must have articles.
    this.#log.role = this.#messages.length ? 'feed' : 'group'
    this.#log.ariaLabel = say(isThread ? 'threadMessages' : 'messages', { title })
    this.element.ariaLabel = say('chatWith', { title, name })
    this.element.dataset.drop = say('dropHere')
    this.#toNewest.textContent = say('newest')
    showUnread(say, this.#below, row?.unread ?? 0)
    this.#composer.element.hidden = isRefused
    this.#composer.draw(
      say(isThread ? 'writeThread' : 'write'),
      say(isThread ? 'writeThreadTo' : 'writeTo', { title, name }),
    )
    if (hasLostFocus()) this.focus({ preventScroll: true })
    this.#glance()
    this.#resume()
  }

  #resume() {
    for (const resume of this.#waiting.splice(0)) resume()
  }

  /** A conversation that the list lacks may be on its way, or not the user's. */
  #checkAccess() {
    const { client, changed } = this.#context
    const target = this.#target
    if (this.row) this.#access = undefined
    if (this.row || this.#access || !target?.conversation) return
    this.#access = 'asked'
    client.conversation(target.conversation).catch(() => {
      if (target !== this.#target) return
      this.#access = 'refused'
      changed()
    })
  }

  /** @param {List} list @returns {Followed} */
  #follow(list) {
    const unsubscribe = list.subscribe(this.#context.changed)
    const isExcerpt = this.#target && list !== this.#context.client.history(this.#target)
    const stop = () => {
      unsubscribe()
      // Another element may show the same one.
      if (isExcerpt && !list.isObserved) list.close()
    }
    return { list, stop }
  }

  /** Shows other messages, with the draft that goes with them. @param {Followed | undefined} main @param {Followed & { root: number }} [thread] */
  #show(main, thread) {
    for (const old of [this.#main, this.#thread]) if (old !== main) old?.stop()
    this.#main = main
    this.#thread = thread
    this.#wishes += 1
    this.#messages = []
    this.#rows.clear()
    this.#resume()
    this.#context.changed()
    if (!this.#target) return
    // A direct conversation goes by its ID and by its user, and either may be unknown at first.
    const { conversation = this.row?.id, to = this.row?.with } = this.#target
    const [byId, byUser] = [{ conversation }, { to }].map((name) => JSON.stringify([name, thread?.root]))
    const isByUser = this.#target.to ? !this.#state.drafts.has(byId) : this.#state.drafts.has(byUser)
    this.#composer.open(isByUser ? byUser : byId)
  }

  #older() {
    const history = this.#history
    // A list does not tell its listeners of a last page that is empty.
    if (history?.more)
      history.older(PAGE).then(
        () => history.more || this.#context.changed(),
        () => {},
      )
  }

  /** @param {number} root */
  #openThread(root) {
    if (!this.#target) return
    this.#show(this.#main, {
      ...this.#follow(this.#context.client.history(this.#target, { thread: root })),
      root,
    })
    this.#composer.input.focus()
  }

  /** Goes back to the conversation, at the message that starts the thread. Returns whether a thread was open. */
  #leaveThread() {
    const root = this.#thread?.root
    if (!root) return false
    this.#show(this.#main)
    this.#composer.input.focus()
    this.jumpTo(root, true)
    return true
  }

  /** A message of this conversation: `null` if it is gone, `undefined` until it is read. @param {number} seq */
  #find(seq) {
    const main = this.#main?.list
    const loaded = find(this.#thread?.list.value ?? [], seq) ?? find(main?.value ?? [], seq)
    if (loaded || !main || !this.row) return loaded
    const isPassed = main.value[0]?.seq < seq && !main.value[0].place && !main.moreNewer
    return isPassed && !this.#thread ? null : this.#quoted.get(this.row.id, seq)
  }

  #drawRows() {
    const history = this.#history
    const root = this.#thread && !history?.more && this.#find(this.#thread.root)
    const messages = history?.value ?? []
    this.#messages = root ? [root, ...messages] : messages
    this.#rows.show(this.#messages, !history?.moreNewer)
  }

  /** @param {number} index */
  #facts(index) {
    const { more = false, moreNewer = false } = this.#history ?? {}
    return factsOf(this.#context, this.#messages, index, {
      row: this.row,
      more,
      moreNewer,
      isThread: Boolean(this.#thread),
      find: (seq) => this.#find(seq),
      highlighted: this.#highlighted,
      annotate: (message) => this.#state.annotate?.(message),
    })
  }

  /** @param {Message} message */
  #keyOf({ seq, sender, client_id = '' }) {
    if (!seq) this.#sentHere.add(client_id)
    return sender === this.#context.client.user && this.#sentHere.has(client_id)
      ? `sent ${client_id}`
      : String(seq)
  }

  /** The newest message is read once somebody could have seen all of it. A thread does not show what is between its replies. */
  #glance() {
    const { client } = this.#context
    const next = !this.#thread && readable(this.#messages, client.user, this.row?.read ?? 0)
    // This takes the browser longer to say.
    const isSeen = () => this.#isInView && document.visibilityState === 'visible' && this.#rows.atEnd
    const message = next && isSeen() ? next : undefined
    // The pieces of a later message do not start the wait again.
    if (message && message === this.#glanced) return
    clearTimeout(this.#timer)
    this.#glanced = message
    if (!message) return
    this.#timer = setTimeout(() => {
      this.#glanced = undefined
      // No event tells when a style stops hiding the element.
      if (!isShown(this.element)) this.#glance()
      else if (isSeen()) client.read(message).catch(() => {})
    }, GLANCE)
  }

  /** @param {Parameters<import('./composer.js').Actions['send']>[0]} written */
  #send(written) {
    const { client, host } = this.#context
    if (!this.#target) return
    const message = { ...this.#target, ...written, thread: this.#thread?.root }
    const sent = client.send(message)
    this.showNewest()
    host.emit('roost-send', { message, sent })
  }

  /** Says why, if an action fails. @param {Promise<unknown>} action */
  #attempt(action) {
    action.catch((error) => {
      this.#failure.textContent = this.#context.say('failed', { why: error.message })
    })
  }

  /** Removes the highlight and the last failure. */
  #dismiss() {
    this.#failure.textContent = ''
    if (!this.#highlighted) return
    this.#highlighted = 0
    // Not before the event has done its work: drawing replaces the button that it is on.
    setTimeout(this.#context.changed)
  }
}

const dots = () => el('span', { class: 'dots', 'aria-hidden': 'true' }, el('i'), el('i'), el('i'))
