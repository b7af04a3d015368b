// The search filters: conversation, sender and date range.

import { el } from './dom.js'

/** The maximum number of direct conversations, and of a group's members, used to suggest senders. */
const MAX_SUGGESTIONS = 200

/** Local midnight of a date, plus `days` days. @param {string} date as a date field gives it @param {number} [days] */
function startOf(date, days = 0) {
  const day = new Date(`${date}T00:00`)
  return day.setDate(day.getDate() + days)
}

const dateField = () => el('input', { class: 'field', type: 'date', max: '9999-12-31' })

/**
 * Sets a field's options only if they changed, since replacing them closes an open dropdown.
 * @param {HTMLElement} field @param {string[][]} options values and texts
 */
function setOptions(field, options) {
  const key = JSON.stringify(options)
  if (field.dataset.options === key) return
  field.dataset.options = key
  field.replaceChildren(...options.map(([value, text]) => el('option', { value }, text)))
}

export class SearchFilters {
  /** The conversation that is searched; empty for all. */
  conversation = ''
  #scope = el('select', { class: 'field' })
  #sender = el('input', {
    class: 'field',
    list: 'senders',
    dir: 'auto',
    autocomplete: 'off',
    autocapitalize: 'none',
    spellcheck: false,
  })
  #suggestions = el('datalist', { id: 'senders' })
  #from = dateField()
  #to = dateField()
  #labels = /** @type {const} */ ([
    ['searchSender', el('span'), this.#sender],
    ['searchFrom', el('span'), this.#from],
    ['searchTo', el('span'), this.#to],
  ])
  #summary = el('summary')
  #details = el(
    'details',
    {},
    this.#summary,
    el(
      'div',
      { class: 'narrowing' },
      ...this.#labels.map(([, text, field]) => el('label', { class: 'labelled' }, text, field)),
      this.#suggestions,
    ),
  )
  element = el('div', { class: 'filters', part: 'search-filters' }, this.#scope, this.#details)
  /** The senders of hits, and the members of searched groups. @type {Set<string>} */
  #seen = new Set()
  /** The group whose members were asked for last. */
  #membersLoadedFor = ''
  #context

  /** @param {import('./context.js').Context} context @param {() => void} changed */
  constructor(context, changed) {
    this.#context = context
    this.#details.ontoggle = context.changed
    this.element.onchange = () => {
      this.conversation = this.#scope.value
      changed()
    }
  }

  /** @returns {Omit<import('./results.js').Query, 'text'>} */
  get value() {
    const [sender, from, to] = [this.#sender.value.trim(), this.#from, this.#to]
    const isSet = (/** @type {HTMLInputElement} */ field) => field.value && field.validity.valid
    return {
      conversation: this.conversation || undefined,
      sender: sender ? this.#userOf(sender) : undefined,
      from_ms: isSet(from) ? Math.max(0, startOf(from.value)) : undefined,
      to_ms: isSet(to) ? Math.max(0, startOf(to.value, 1) - 1) : undefined,
    }
  }

  clear() {
    for (const [, , field] of this.#labels) field.value = ''
    this.#details.open = false
    this.#seen.clear()
    this.#membersLoadedFor = ''
  }

  /** @param {string | undefined} open the conversation that the chat shows @param {string[]} senders of the listed hits */
  draw(open, senders) {
    const context = this.#context
    const { say, host } = context
    const scopes = [...new Set([this.conversation, open ?? ''])].filter(Boolean)
    const titleOf = (/** @type {string} */ id) => context.subjectOf(context.rowOf(id)).title || id
    setOptions(this.#scope, [['', say('allChats')], ...scopes.map((id) => [id, titleOf(id)])])
    if (this.#scope.value !== this.conversation) this.#scope.value = this.conversation
    this.#scope.ariaLabel = say('searchIn')
    // A chat without a list stays in its conversation.
    this.#scope.hidden = !host.partner
    const n = this.#labels.filter(([, , field]) => field.value.trim()).length
    this.#summary.textContent = n ? say('filtersSet', { n }) : say('filters')
    for (const [key, text] of this.#labels) text.textContent = say(key)
    this.#sender.placeholder = say('nameOrId')
    for (const sender of senders) this.#seen.add(sender)
    if (!this.#details.open) return
    this.#loadMembers()
    setOptions(
      this.#suggestions,
      [...this.#people().values()].map((name) => [name, '']),
    )
  }

  /** The suggested users' names, with the ID where a name is ambiguous. @returns {Map<string, string>} by ID */
  #people() {
    const { client, nameOf } = this.#context
    const rows = client.conversations.value.filter(({ id }) => !this.conversation || id === this.conversation)
    const others = rows.flatMap((row) => row.with ?? []).slice(0, MAX_SUGGESTIONS)
    const users = [...new Set([client.user, ...this.#seen, ...others])]
    const names = users.map(nameOf)
    const isAmbiguous = (/** @type {string} */ name) =>
      users.includes(name) || names.indexOf(name) !== names.lastIndexOf(name)
    return new Map(
      names.map((name, at) => [
        users[at],
        name !== users[at] && isAmbiguous(name) ? `${name} (${users[at]})` : name,
      ]),
    )
  }

  /**
   * Resolves the sender field to a user ID: by known ID, then by known name, and otherwise as typed.
   * @param {string} text
   */
  #userOf(text) {
    const people = this.#people()
    if (people.has(text)) return text
    const named = [...people].filter(([, name]) => name.toLowerCase() === text.toLowerCase())
    return (named.find(([, name]) => name === text) ?? named[0])?.[0] ?? text
  }

  #loadMembers() {
    const { client, changed } = this.#context
    const row = this.conversation ? this.#context.rowOf(this.conversation) : undefined
    if (
      !row ||
      row.with ||
      row.id === this.#membersLoadedFor ||
      (row.member_count ?? Infinity) > MAX_SUGGESTIONS
    )
      return
    this.#membersLoadedFor = row.id
    client.members(row.id).then(
      (members) => {
        for (const { user } of members) this.#seen.add(user)
        changed()
      },
      () => {},
    )
  }
}
