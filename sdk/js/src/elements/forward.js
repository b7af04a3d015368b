// The dialog that forwards a message, with its files, to other conversations.

import { el, icon } from './dom.js'
import { textOf } from './facts.js'
import { callHostPage } from './outlets.js'
import { drawAvatar } from './portrait.js'
import { h } from './render.js'
import { may } from './rights.js'
import { topicOf } from './topic.js'

/** The maximum number of conversations listed. The field finds the others. */
const MAX_RESULTS = 50

/** @param {import('./context.js').Context} context @param {import('../types.js').Message} message */
export function openForward(context, message) {
  const { client, host, say, changed } = context
  const input = el('input', { class: 'field', role: 'searchbox', autocomplete: 'off', dir: 'auto' })
  input.oninput = changed
  /** The conversations that were chosen. @type {Set<string>} */
  const chosen = new Set()
  /** Forwarding reorders the list, which must not move another row under the pointer. */
  const rows = client.conversations.value
  let outcome = ''

  /** @param {string} conversation @param {string} title */
  async function forward(conversation, title) {
    if (chosen.has(conversation)) return
    chosen.add(conversation)
    changed()
    try {
      await context.awaitQueued(client.forward(message, { conversation }).then(() => {}))
      outcome = say('forwarded', { title })
    } catch (error) {
      chosen.delete(conversation)
      throw error
    }
  }

  context.liveDialog(say('forward'), (attempt) => {
    const [wanted, filter] = [input.value.trim().toLowerCase(), host.extension('filter')]
    const found = []
    for (const row of rows) {
      if (found.length === MAX_RESULTS) break
      if (row.id === message.conversation || !may(row, message.files?.length ? 'attach' : 'write')) continue
      const [subject, topic] = [context.subjectOf(row), topicOf(row)]
      if (!`${subject.title} ${topic}`.toLowerCase().includes(wanted)) continue
      if (filter && !callHostPage(() => filter(row))) continue
      const isChosen = chosen.has(row.id)
      found.push(
        h(
          'button',
          {
            key: row.id,
            type: 'button',
            'aria-disabled': isChosen && 'true',
            onclick: () => attempt(forward(row.id, subject.title)),
          },
          drawAvatar(context, `forward ${row.id}`, subject, 'person-avatar'),
          h(
            'span',
            { class: 'who' },
            h('span', {}, subject.title),
            topic && ' ',
            topic && h('small', {}, topic),
          ),
          isChosen && icon('check'),
        ),
      )
    }
    return [
      h('p', { class: 'aside forwarded', dir: 'auto' }, textOf(context, message).slice(0, 200)),
      h('label', { class: 'labelled' }, say('findChat'), input),
      h('div', { class: 'people found', part: 'people' }, ...found),
      h('p', { class: 'aside', role: 'status' }, found.length ? outcome : say('noChatFound')),
    ]
  })
  input.focus()
}
