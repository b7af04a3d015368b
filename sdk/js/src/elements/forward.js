// The dialog that forwards a message, with its files, to other conversations and to people.

import { isPair } from '../items.js'
import { el, icon, isComposing } from './dom.js'
import { FORWARDED, textOf } from './facts.js'
import { callHostPage } from './outlets.js'
import { PeopleSearch } from './people.js'
import { drawAvatar, drawName } from './portrait.js'
import { h } from './render.js'
import { may } from './rights.js'
import { topicOf } from './topic.js'

/**
 * @typedef {import('./context.js').Context} Context
 * @typedef {import('../types.js').Message} Message
 * @typedef {object} Destination
 * @property {string} key
 * @property {import('../roost.js').Target} target
 * @property {import('./extensions.js').AvatarSubject} subject
 * @property {string | undefined} note
 */

/** The maximum number of conversations listed. The field finds the others. */
const MAX_RESULTS = 50

/**
 * The conversations that match a text and can take a message.
 * @param {Context} context @param {import('../types.js').Conversation[]} rows @param {Message} message @param {string} text
 */
function conversationsFor(context, rows, message, text) {
  const filter = context.host.extension('filter')
  /** @type {Destination[]} */
  const found = []
  for (const row of rows) {
    if (found.length === MAX_RESULTS) break
    if (row.id === message.conversation || !may(row, message.files?.length ? 'attach' : 'write')) continue
    const [subject, topic] = [context.subjectOf(row), topicOf(row)]
    if (!`${subject.title} ${topic}`.toLowerCase().includes(text.toLowerCase())) continue
    if (filter && !callHostPage(() => filter(row))) continue
    const key = isPair(row) && row.with ? `to ${row.with}` : row.id
    found.push({
      key,
      target: { conversation: row.id },
      subject,
      note: topic || context.namesakeId(row.with),
    })
  }
  return found
}

/** @param {Context} context @param {Message} message */
export function openForward(context, message) {
  const { client, say, changed } = context
  const input = el('input', { class: 'field', role: 'searchbox', autocomplete: 'off', dir: 'auto' })
  const people = new PeopleSearch(context)
  const copy = { ...message, data: { [FORWARDED]: message.sender, ...message.data } }
  /** Whether each chosen destination has the message yet. @type {Map<string, boolean>} */
  const chosen = new Map()
  /** Forwarding reorders the list, which must not move another row under the pointer. */
  const rows = client.conversations.value
  /** @type {Destination | undefined} */
  let latest

  function destinations() {
    const text = input.value.trim()
    const found = conversationsFor(context, rows, message, text)
    for (const user of text ? people.users : []) {
      const key = `to ${user}`
      if (found.some((destination) => destination.key === key)) continue
      found.push({ key, target: { to: user }, subject: context.personOf(user), note: context.listedId(user) })
    }
    return found
  }

  /** Once the dialog is closed, the destination shows whether its copy waits or was refused. @param {Destination} destination */
  async function forward(destination) {
    const { key, target } = destination
    if (chosen.has(key)) return
    chosen.set(key, false)
    latest = destination
    changed()
    try {
      await client.forward(copy, target)
      chosen.set(key, true)
    } catch (error) {
      chosen.delete(key)
      throw error
    }
  }

  function status() {
    const isDone = latest && chosen.get(latest.key)
    return latest && isDone !== undefined
      ? say(isDone ? 'forwarded' : 'waitingForward', { title: latest.subject.title })
      : ''
  }

  input.oninput = () => {
    people.users = []
    people.find(input.value.trim())
    changed()
  }
  const draw = (/** @type {(action: Promise<unknown>) => void} */ attempt) => {
    const found = destinations()
    input.onkeydown = (event) => {
      if (event.key === 'Enter' && !isComposing(event) && input.value.trim() && found.length)
        attempt(forward(found[0]))
    }
    const none = say(people.isBusy ? 'searching' : 'noChatFound')
    const buttons = found.map((destination) =>
      drawDestination(context, destination, chosen.get(destination.key), () => attempt(forward(destination))),
    )
    return [
      h('p', { class: 'aside forwarded', dir: 'auto' }, textOf(context, message).slice(0, 200)),
      h('label', { class: 'labelled' }, say('findChat'), input),
      h('div', { class: 'people found', part: 'people' }, ...buttons),
      h('p', { class: 'aside', role: 'status' }, found.length ? status() : none),
    ]
  }
  context.liveDialog(say('forward'), draw, [() => people.stop()])
  input.focus()
}

/** @param {Context} context @param {Destination} destination @param {boolean | undefined} isDone @param {() => void} onclick */
function drawDestination(context, { key, subject, note }, isDone, onclick) {
  const isOther = subject.kind === 'user' && subject.id !== context.client.user
  return h(
    'button',
    { key, type: 'button', 'aria-disabled': isDone !== undefined && 'true', onclick },
    drawAvatar(context, `forward ${key}`, subject, 'person-avatar'),
    h(
      'span',
      { class: 'who' },
      h('span', {}, isOther ? drawName(context, subject.id) : subject.title),
      note && ' ',
      note && h('small', {}, note),
    ),
    isDone !== undefined && icon(isDone ? 'check' : 'clock'),
  )
}
