// Forms and dialogs that run a request. They show that it runs, and either really cancel it or report its outcome.
//
//   const done = await confirmAction({ title, says, action, explain, run: () => remove(user) })
//
//   const saving = new Action({ title: () => say('name'), explain })
//   form.append(saving.node)                                   shows the progress, and then the outcome
//   saving.submits(form, () => save().then(() => say('saved')))      or: await saving.run(…), from any button
//
// - `run` may resolve to a text, or to a function that words one. That is shown as the outcome.
// - A request that was sent cannot be recalled, so a running dialog offers Close in place of Cancel. Only a `cancellable`
//   action, which changes nothing, is aborted through the signal that `run` gets.
// - If its node leaves the page (Escape, Back, another view or language), the progress and the outcome move to a
//   notice at the page's edge: see `action-notices.js`.
// - The browser warns before it unloads a page with a running request. So reload after the action, not in `run`.
//
// A page needs `action.css`.

import { openDialog } from '../../sdk/elements/dialog.js'
import { addNotice } from './action-notices.js'
import { say } from './action-words.js'
import { el } from './dom.js'
import { live } from './language.js'

/** @typedef {import('./dom.js').Child} Child */
/** A function is called again after a change of language. @typedef {string | (() => string)} Text */
/** @typedef {(signal: AbortSignal) => unknown} Work */
/**
 * @typedef {object} Options
 * @property {Text} title names the action in a notice
 * @property {(error: any) => Node} explain the page's note for an error, with the role `alert`
 * @property {boolean} [cancellable] whether the work changes nothing, and stops at its signal
 * @property {boolean} [closes] whether the node leaves the page after a success
 */

/** After these errors, a change may still take effect. */
const UNDECIDED = ['no_answer', 'not_available', 'deadline_exceeded', 'timeout']
/** How often a running action checks that it is still on the page. */
const WATCH_MS = 200

/** The changes that are running. @type {Set<Action>} */
const running = new Set()
addEventListener('beforeunload', (event) => {
  if (running.size) event.preventDefault()
})

/** @param {unknown} text */
const worded = (text) => (typeof text === 'function' ? text() : typeof text === 'string' ? text : '')

export class Action {
  node = el('div', { class: 'outcome', role: 'status' })
  /** @type {AbortController | undefined} */
  #request
  #options

  /** @param {Options} options */
  constructor(options) {
    this.#options = options
  }

  get isRunning() {
    return Boolean(this.#request)
  }

  /** Runs `work` at each submission of a form. @param {HTMLFormElement} form @param {Work} work */
  submits(form, work) {
    form.onsubmit = (event) => {
      event.preventDefault()
      this.run(work, event.submitter)
    }
  }

  /** Aborts the request, if it can be. */
  cancel() {
    if (this.#options.cancellable) this.#request?.abort()
  }

  /**
   * Does nothing while an earlier request runs.
   * @param {Work} work
   * @param {HTMLElement | null} [button] looks disabled meanwhile, but keeps the focus
   * @returns {Promise<boolean>} whether it succeeded
   */
  async run(work, button) {
    if (this.#request) return false
    const { title, explain, cancellable } = this.#options
    this.#request = new AbortController()
    const { signal } = this.#request
    /** @type {ReturnType<typeof addNotice> | undefined} */
    let notice
    /** @type {() => Child[]} */
    let content = () => [
      el(
        'p',
        { class: 'working' },
        live(() => say('working')),
      ),
    ]
    const move = () => {
      notice ??= addNotice(() => [el('strong', {}, worded(title)), ...content()])
    }
    const follow = () => isShown(this.node) || move()
    const watch = setInterval(follow, WATCH_MS)
    if (!cancellable) running.add(this)
    button?.setAttribute('aria-disabled', 'true')
    this.node.replaceChildren(el('div', {}, ...content()))

    let succeeded = false
    try {
      const result = await work(signal)
      succeeded = !signal.aborted
      content = () => [
        el(
          'p',
          {},
          live(() => worded(result) || (notice ? say('done') : '')),
        ),
      ]
      // A dialog closes now, so a text needs a notice.
      if (this.#options.closes && worded(result)) move()
    } catch (error) {
      const isUndecided = !cancellable && UNDECIDED.includes(/** @type {any} */ (error)?.code)
      content = () => [
        explain(error),
        isUndecided &&
          el(
            'p',
            {},
            live(() => say('undecided')),
          ),
      ]
    }

    clearInterval(watch)
    running.delete(this)
    this.#request = undefined
    button?.removeAttribute('aria-disabled')
    follow()
    if (signal.aborted) notice?.remove()
    else notice?.finish()
    const outcome = el('div', {}, ...content())
    this.node.replaceChildren(...(outcome.textContent && !signal.aborted ? [outcome] : []))
    return succeeded
  }
}

/** @param {HTMLElement} node */
const isShown = (node) => node.isConnected && !node.closest('dialog:not([open]), [hidden]')

/**
 * Asks before an action, and stays open with the error if that fails.
 * @param {Options & { says: Child | Child[], field?: Child, action: string, danger?: boolean, run: Work }} change
 *   `says` are paragraphs, and `field` holds inputs. A text to which `run` resolves is shown in a notice.
 * @returns {Promise<boolean>} whether it was done; it settles only once no request runs
 */
export function confirmAction({ says, field, action: label, danger = true, run, ...options }) {
  const action = new Action({ ...options, closes: true })
  const submit = el('button', { class: danger ? 'button destroys' : 'button primary' }, label)
  const cancel = el('button', { class: 'button', type: 'button', autofocus: true }, say('cancel'))
  const continues = el('p', { class: 'continues', hidden: true }, say('continues'))
  const form = el(
    'form',
    {},
    ...[says].flat().map((text) => text && (text instanceof Node ? text : el('p', {}, text))),
    field,
    action.node,
    continues,
    el('div', { class: 'actions' }, cancel, submit),
  )
  const dialog = openDialog(worded(options.title), form, { close: say('close') })
  cancel.onclick = () => dialog.close()

  /** @param {boolean} isSent */
  const showSent = (isSent) => {
    continues.hidden = !isSent
    cancel.textContent = say(isSent ? 'close' : 'cancel')
  }
  return new Promise((resolve) => {
    dialog.addEventListener('close', () => {
      action.cancel()
      if (!action.isRunning) resolve(false)
    })
    form.onsubmit = async (event) => {
      event.preventDefault()
      if (action.isRunning) return
      showSent(!options.cancellable)
      const succeeded = await action.run(run, submit)
      showSent(false)
      if (succeeded || !dialog.open) resolve(succeeded)
      if (succeeded) dialog.close()
    }
  })
}
