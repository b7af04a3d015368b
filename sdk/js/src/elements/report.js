// The dialog that reports a message to the moderators.

import { el } from './dom.js'
import { causeText } from './error-words.js'

/** This many characters always fit in the 1,024-byte limit of a reason. */
const MAX_REASON_LENGTH = 340

/** @param {import('./context.js').Context} context @param {(reason: string) => Promise<void>} report */
export function openReport(context, report) {
  const { say } = context
  const reason = el('input', {
    class: 'field',
    maxLength: MAX_REASON_LENGTH,
    autocomplete: 'off',
    dir: 'auto',
  })
  const outcome = el('p', { role: 'status' })
  const submit = el('button', { class: 'button primary' }, say('report'))
  const form = el(
    'form',
    {},
    el('label', { class: 'labelled' }, say('reportReason'), reason),
    el('div', { class: 'actions' }, submit),
  )
  const dialog = context.dialog(say('reportTitle'), el('div', { class: 'stack' }, form, outcome))
  form.onsubmit = async (event) => {
    event.preventDefault()
    submit.disabled = true
    outcome.textContent = say('continues')
    try {
      await context.online(() => report(reason.value.trim()))
      outcome.textContent = say('reported')
      form.remove()
      dialog.querySelector('button')?.focus()
    } catch (error) {
      outcome.textContent = say('reportFailed', { why: causeText(say, Object(error)) })
      submit.disabled = false
      context.reopen(dialog)
    }
  }
}
