// The message composer: the text field, attachments, and the message being replied to or edited.
//
// Rendering never replaces what the user typed or moves the focus, since either would end an IME composition.

import { isLocal, localFiles } from '../local-files.js'
import { button, iconButton } from './controls.js'
import { el, icon, isComposing, isTouch } from './dom.js'
import { mergeDrafts } from './draft.js'
import { textOf } from './facts.js'
import { fileChooser } from './file-input.js'
import { isMarkdown, loadParser, MARKDOWN } from './markdown.js'
import { Mentions } from './mentions.js'
import { canRecord, Recording } from './recorder.js'
import { h, render } from './render.js'
import { may, slowModeOf } from './rights.js'
import { mayMentionAll, offersAll, Roster } from './roster.js'
import { durationOf, intervalOf } from './time.js'
import { Tray } from './tray.js'
import { endsInCode, mentionsAll, proseOf, withTidyFences } from './typed.js'

/**
 * @typedef {import('../types.js').Message} Message
 * @typedef {import('./draft.js').Draft} Draft
 * @typedef {import('./extensions.js').Outgoing} Outgoing
 * @typedef {import('./typed.js').Person} Person
 * @typedef {object} Actions
 * @property {() => import('../types.js').Conversation | undefined} row
 * @property {(message: Outgoing, isOpen: boolean) => Promise<unknown>} send resolves once the outbox has it; `isOpen` unless the user has left its conversation
 * @property {() => boolean} leave Escape was pressed with nothing to cancel; returns whether that did something
 * @property {() => Message | undefined} lastOwn the newest message that the user may edit
 * @property {(seq: number) => Message | null | undefined} find a message as it is now: `null` if it is gone, `undefined` until it is read
 * @typedef {{ draft: Draft, address: import('../roost.js').Target & { thread?: number } }} Destination
 */

const MAX_BODY_BYTES = 65_536

/** @param {string} [text] */
const isTooLong = (text = '') => 3 * text.length > MAX_BODY_BYTES && new Blob([text]).size > MAX_BODY_BYTES

export class Composer {
  input = el('textarea', { class: 'write', part: 'input', rows: 1, dir: 'auto' })
  element = el('form', { class: 'composer', part: 'composer' })
  #chooser = fileChooser((files) => this.attach(files))
  #context
  #actions
  #tray
  #roster
  #mentions
  /** @type {Destination | undefined} */
  #destination
  /**
   * The voice recording in progress. `attached` resolves with whether it produced a file for the attachment tray.
   * @type {{ recording: Recording, attached: Promise<boolean> } | undefined}
   */
  #voice
  /** The text that the field was given, or had after the last input. */
  #text = ''

  /** @param {import('./context.js').Context} context @param {Actions} actions */
  constructor(context, actions) {
    this.#context = context
    this.#actions = actions
    this.#tray = new Tray(context, () => this.input.focus())
    this.#roster = new Roster(context)
    this.#mentions = new Mentions(context, this.input, this.#roster, (person) => this.#takeText(person))
    this.element.onsubmit = (event) => {
      event.preventDefault()
      this.#submit()
    }
    this.input.oninput = () => this.#onInput()
    this.input.onkeydown = (event) => this.#onKeyDown(event)
    for (const [target, type] of /** @type {const} */ ([
      [document, 'visibilitychange'],
      [window, 'focus'],
    ])) {
      target.addEventListener(type, this.#refresh)
      context.onClose(() => target.removeEventListener(type, this.#refresh))
    }
  }

  get #draftValue() {
    return this.#destination?.draft.value ?? {}
  }

  get isEditing() {
    return Boolean(this.#draftValue.edit)
  }

  /** Whether the field's text is Markdown. An edit keeps its message's format. */
  get #isMarkdown() {
    const { edit } = this.#draftValue
    return edit ? isMarkdown(this.#actions.find(edit.seq) ?? {}) : this.#context.writesMarkdown
  }

  /**
   * Switches to another draft, or none. A running recording stops, and is attached to the previous draft.
   * @param {Destination} [destination]
   */
  open(destination) {
    const old = this.#destination
    this.#destination = destination
    if (destination?.draft === old?.draft) return
    if (old?.draft.value.edit && old.draft.value.edit.body === undefined) old.draft.set({ edit: undefined })
    this.stopRecording()
    this.#mentions.close()
    destination?.draft.loaded.then(this.#context.changed).then(this.#refresh)
  }

  #refresh = () => this.#destination?.draft.refresh().then(this.#context.changed)

  close() {
    this.#voice?.recording.discard()
    this.open()
    this.#tray.close()
  }

  /** @param {string} placeholder @param {string} name of the field, for screen readers */
  draw(placeholder, name) {
    if (!this.#destination) return
    const context = this.#context
    const { say } = context
    const { input } = this
    const { draft } = this.#destination
    if (context.writesMarkdown) loadParser()
    this.#syncField()
    const [statusText, recording, { edit }] = [this.#statusText(draft), this.#voice?.recording, draft.value]
    if (input.placeholder !== placeholder) input.placeholder = placeholder
    if (input.ariaLabel !== name) input.ariaLabel = name
    input.ariaDescription = statusText || null
    input.enterKeyHint = isTouch() ? 'enter' : 'send'
    input.readOnly = draft.isBusy && Boolean(edit)
    input.hidden = Boolean(recording)
    const send = say(edit ? 'save' : 'send')
    const row = this.#actions.row()
    const [takesFiles, slowMs] = [!edit && may(row, 'attach'), slowModeOf(row)]
    const lifetimeMs = row?.new_ttl_ms ?? Object(row?.retention).ttl_ms
    const toolAttributes = (/** @type {string} */ part) => ({
      class: 'icon-button attach',
      part,
      disabled: draft.isBusy,
    })
    const discard = () => {
      recording?.discard()
      this.stopRecording()
    }
    render(this.element, [
      this.#mentions.draw(),
      h('p', { class: 'failure', role: 'alert' }, draft.failure),
      h('p', { class: 'slow hint', part: 'hint', role: 'status' }, draft.failure ? '' : this.#hint()),
      statusText &&
        h(
          'div',
          { class: 'about' },
          h('span', {}, statusText),
          button(say('cancel'), () => void this.#cancel(), { class: 'button quiet' }),
        ),
      slowMs &&
        h('p', { class: 'slow', part: 'slow-mode' }, say('slowMode', { time: intervalOf(context, slowMs) })),
      lifetimeMs &&
        h(
          'p',
          { class: 'slow', part: 'lifetime' },
          say(row?.new_ttl_ms ? 'lifetime' : 'retention', { time: intervalOf(context, lifetimeMs) }),
        ),
      this.#tray.draw(draft),
      h(
        'div',
        { class: 'box', part: 'field' },
        input,
        recording &&
          h(
            'p',
            { class: 'recording', role: 'timer' },
            say('recording', { time: durationOf(context, recording.elapsed) }),
          ),
        recording
          ? iconButton('close', say('discardRecording'), discard, toolAttributes('discard-recording'))
          : iconButton('attach', say('attach'), () => this.#chooser.click(), {
              ...toolAttributes('attach'),
              hidden: !takesFiles,
            }),
        recording
          ? iconButton(
              'stop',
              say('stopRecording'),
              () => this.stopRecording(),
              toolAttributes('stop-recording'),
            )
          : takesFiles &&
              canRecord() &&
              iconButton('microphone', say('record'), () => this.#record(draft), toolAttributes('record')),
        // Cancelling `mousedown` keeps the focus in the field, so a phone's keyboard stays open.
        h(
          'button',
          {
            class: 'send',
            part: 'send',
            'aria-label': send,
            title: send,
            disabled: !this.#canSubmit(draft),
            onmousedown: () => false,
          },
          icon(edit ? 'check' : 'send'),
        ),
      ),
    ])
  }

  /** Starts editing a message. The draft's own text is kept for later. @param {Message} [message] */
  edit(message) {
    if (message && this.#canStartAction()) this.#updateAndFocus({ edit: { seq: message.seq } })
  }

  /** Makes the next message a reply to this one. @param {Message} message */
  replyTo({ seq }) {
    if (this.#canStartAction()) this.#updateAndFocus({ edit: undefined, answered: seq })
  }

  /** Adds a refused message to the draft. Resolves with whether it did. @param {Message} message */
  async restore(message) {
    const draft = this.#destination?.draft
    await draft?.loaded
    const local = localFiles(message)
    const contents = await Promise.all(local.map((file) => this.#context.client.files.blob(file)))
    if (!draft || draft !== this.#destination?.draft || !this.#canStartAction()) return false
    for (const [at, { name, content_type: type, duration_ms }] of local.entries())
      this.#tray.upload(draft, new File([contents[at]], name, { type }), duration_ms)
    const merged = mergeDrafts(this.#draftValue, {
      body: message.body,
      answered: message.error === 'restored' ? undefined : message.reply_to,
      files: message.files?.filter((file) => !isLocal(file)),
      mentions: message.mentions?.map((user) => [user, this.#context.bareNameOf(user)]),
    })
    this.#updateAndFocus({ ...merged, edit: undefined })
    return true
  }

  /** Adds files to the next message. @param {File[]} files */
  attach(files) {
    if (!this.#destination || this.element.hidden || !this.#canStartAction()) return
    if (!may(this.#actions.row(), 'attach')) {
      this.#destination.draft.failure = this.#context.say('noFiles')
      return this.#context.changed()
    }
    this.#tray.add(this.#destination.draft, files)
    // An edit cannot add files.
    this.#updateAndFocus({ edit: undefined })
  }

  /** Turns the microphone off, and attaches what was recorded. */
  stopRecording() {
    if (!this.#voice) return
    this.#voice.recording.stop()
    this.#voice = undefined
    this.#context.changed()
  }

  /** Makes the field as high as its text, up to a limit that the style sheet sets. */
  fitHeight() {
    this.input.style.height = 'auto'
    if (this.input.value && this.input.scrollHeight) this.input.style.height = `${this.input.scrollHeight}px`
  }

  /** @param {import('./draft.js').DraftContent} change */
  #updateDraft(change, draft = this.#destination?.draft) {
    if (!draft) return
    draft.failure = ''
    draft.set(change)
    this.#context.changed()
  }

  /** @param {import('./draft.js').DraftContent} change */
  #updateAndFocus(change) {
    this.stopRecording()
    this.#updateDraft(change)
    this.#context.host.view?.draw()
    this.input.focus()
  }

  /** Whether another action may start without losing an unsaved edit. An unsaved edit causes a warning. */
  #canStartAction() {
    const draft = this.#destination?.draft
    if (!draft || draft.isBusy) return false
    if (draft.value.edit?.body === undefined) return true
    draft.failure = this.#context.say('finishEdit')
    this.#context.changed()
    return false
  }

  /** Copies the draft's text into the field, unless the text came from the field. */
  #syncField() {
    const { edit, body = '' } = this.#draftValue
    const edited = edit && this.#actions.find(edit.seq)
    if (edited === null && edit?.body === undefined) this.#updateDraft({ edit: undefined })
    const text = edit ? (edit.body ?? edited?.body ?? '') : body
    if (text === this.#text) return
    this.input.value = this.#text = text
    this.fitHeight()
  }

  /** @param {Draft} draft */
  #statusText({ value, isBusy }) {
    const context = this.#context
    const { say, nameOf } = context
    if (value.edit) return say(isBusy ? 'saving' : 'editing')
    if (!value.answered) return ''
    const original = this.#actions.find(value.answered)
    if (!original) return say(original === null ? 'absent' : 'earlier')
    return say('answering', { name: nameOf(original.sender), body: textOf(context, original) })
  }

  /** What the writer should know before sending this text. */
  #hint() {
    const [context, row, text] = [this.#context, this.#actions.row(), this.#text]
    if (isTooLong(text)) return context.say('tooLong')
    if (this.isEditing || !offersAll(context, row) || !mentionsAll(proseOf(text, this.#isMarkdown))) return ''
    return context.say(mayMentionAll(context, row) ? 'notifiesAll' : 'notifiesNobody', {
      n: row?.member_count ?? '',
    })
  }

  #onInput() {
    const row = this.#actions.row()
    this.#takeText()
    this.#mentions.onInput(row)
    if (this.#text && row) this.#context.client.typing(row.id)
  }

  /** Copies the field's text into the draft. @param {Person} [picked] whose name was just put there */
  #takeText(picked) {
    const [body, { edit }] = [this.input.value, this.#draftValue]
    const before = (edit ?? this.#draftValue).mentions ?? []
    const mentions = [...before, ...(picked ? [picked] : [])].filter(([, name]) => body.includes(`@${name}`))
    this.#text = body
    // Until the first change, the field follows the message.
    const original = edit && edit.body === undefined && this.#actions.find(edit.seq)
    if (original && this.#destination) this.#destination.draft.original = original.body
    this.#updateDraft(
      edit
        ? { edit: { ...edit, body, mentions, version: original ? (original.version ?? 0) : edit.version } }
        : { body, mentions },
    )
    this.fitHeight()
  }

  /** @param {KeyboardEvent} event */
  #onKeyDown(event) {
    if (isComposing(event)) return
    if (!this.#mentions.handleKey(event)) {
      if (event.key === 'Enter' && this.#enterSends(event)) this.#submit()
      else if (event.key === 'ArrowUp' && !this.input.value) this.edit(this.#actions.lastOwn())
      else if (event.key !== 'Escape' || !this.#cancel()) return
    }
    event.preventDefault()
    event.stopPropagation()
  }

  /** Whether Enter sends, or else starts a line. @param {KeyboardEvent} event */
  #enterSends({ ctrlKey, metaKey, shiftKey }) {
    if (ctrlKey || metaKey) return true
    const { value, selectionStart } = this.input
    return !shiftKey && !isTouch() && !(this.#isMarkdown && endsInCode(value.slice(0, selectionStart)))
  }

  /** Cancels an edit or a reply, or else leaves a thread. Returns whether there was one. */
  #cancel() {
    const { edit, answered } = this.#draftValue
    if (!edit && !answered) return this.#actions.leave()
    if (edit && this.#destination) this.#destination.draft.isBusy = false
    this.#updateAndFocus(edit ? { edit: undefined } : { answered: undefined })
    return true
  }

  /** @param {Draft} draft */
  #record(draft) {
    const { say, changed } = this.#context
    if (!this.#tray.hasRoom(draft, 1)) return
    const recording = new Recording(say('voiceMessage'), changed)
    const attached = recording.result
      .finally(() => this.#voice?.recording === recording && this.stopRecording())
      .then(
        (result) => {
          if (result) this.#tray.upload(draft, result.file, result.duration_ms)
          return Boolean(result)
        },
        () => {
          draft.failure = say('noMicrophone')
          changed()
          return false
        },
      )
    this.#voice = { recording, attached }
    this.#updateDraft({})
  }

  /** @param {Draft} draft */
  #canSubmit(draft) {
    const { edit } = draft.value
    const hasFiles = edit
      ? this.#actions.find(edit.seq)?.files?.length
      : this.#voice || this.#tray.count(draft)
    return !draft.isBusy && Boolean(this.input.value.trim() || hasFiles)
  }

  async #submit() {
    const destination = this.#destination
    if (!destination || !this.#canSubmit(destination.draft)) return
    const { draft } = destination
    const { edit } = draft.value
    // An edit that was cancelled meanwhile no longer owns the field.
    const isCurrent = () => draft.value.edit === edit
    this.#mentions.close()
    this.input.focus()
    this.#context.changed()
    draft.failure = ''
    draft.isBusy = true
    try {
      await (edit ? this.#saveEdit(draft, edit) : this.#send(destination))
    } catch (error) {
      draft.failure = this.#context.errorText(error)
    }
    if (isCurrent()) draft.isBusy = false
    if (edit && isCurrent() && !draft.failure) draft.set({ edit: undefined })
    this.#context.changed()
  }

  /**
   * Saves an edit. If the server refuses it, the text stays in the field or is put back. After a conflict, or if the user
   * has lost the conversation, the outbox keeps it, and the pane shows it.
   * @param {Draft} draft @param {NonNullable<import('./draft.js').DraftContent['edit']>} edit
   */
  async #saveEdit(draft, { seq, body, version, mentions = [] }) {
    const current = this.#actions.find(seq)
    if (body === undefined || body.trim() === current?.body) return
    const context = this.#context
    // A version with the same text is no conflict, such as that of the user's own edit that was still on its way.
    if (current && current.body === draft.original) version = current.version ?? 0
    if (isTooLong(body)) throw new Error(context.say('tooLong'))
    const row = this.#actions.row()
    const text = this.#isMarkdown ? withTidyFences(body.trim()) : body.trim()
    const changed = current ? await this.#roster.forEdit(row, current, text, mentions) : undefined
    const saved = context.client
      .edit({ conversation: row?.id ?? '', seq, body: text, version }, changed)
      .catch((error) => {
        if (error.code !== 'already_exists' && error.code !== 'not_a_member') throw error
      })
    await context.awaitQueued(saved, (error) => {
      const isInUse = draft.value.edit || draft.value.body || Object(error).code === 'restored'
      this.#updateDraft(
        isInUse ? mergeDrafts({ body }, draft.value) : { edit: { seq, body, version, mentions } },
        draft,
      )
      draft.failure = context.errorText(error)
    })
  }

  /** @param {Destination} place */
  async #send({ draft, address }) {
    const { body = '', answered, mentions = [] } = draft.value
    const [context, row] = [this.#context, this.#actions.row()]
    // A reply to a message that is gone becomes an ordinary message.
    const reply_to = answered && this.#actions.find(answered) !== null ? answered : undefined
    const voice = this.#voice
    this.stopRecording()
    if (voice && !(voice.recording.elapsed && (await voice.attached))) return
    const files = this.#tray.count(draft) ? await this.#tray.files(draft) : []
    const mentioned = await this.#roster.forMessage(row, address.to, body, mentions)
    const text = context.writesMarkdown
      ? { body: withTidyFences(body.trim()), content_type: MARKDOWN }
      : { body: body.trim() }
    /** @type {Outgoing} */
    const message = { ...address, ...text, ...mentioned, reply_to, files: [...files] }
    const beforeSend = this.#context.host.extension('beforeSend')
    const verdict = beforeSend && (await beforeSend(message))
    if (verdict === false || verdict === null || this.#context.isClosed) return
    const approved = typeof verdict === 'object' ? verdict : message
    if (isTooLong(approved.body)) throw new Error(context.say('tooLong'))

    // Restore the target if `beforeSend` dropped it, or the send would fail where the user cannot see it.
    const addressed = approved.to || approved.conversation ? approved : Object.assign({}, approved, address)
    const accepted = this.#actions.send(addressed, draft === this.#destination?.draft)
    // Unfinished uploads stay in the tray until the outbox has their files. A text leaves the field at once.
    if (files.some(({ id }) => !id)) await accepted
    accepted.catch((error) => {
      this.#updateDraft(mergeDrafts({ body, answered, mentions, files }, draft.value), draft)
      draft.failure = this.#context.errorText(error)
    })
    this.#tray.release(draft)
    // Keep whatever the user typed while the send was pending.
    const currentBody = draft.value.body ?? ''
    const rest = currentBody.startsWith(body) ? currentBody.slice(body.length) : currentBody
    this.#updateDraft(
      { body: rest, answered: undefined, mentions: rest ? draft.value.mentions : [], files: [] },
      draft,
    )
  }
}
