// The search filters: conversation, sender and date range.

import { button } from './controls.js'
import { el } from './dom.js'
import { matchOf } from './matching.js'
import { PeopleSearch } from './people.js'
import { render } from './render.js'

/** The maximum number of direct conversations, and of a group's members, used to suggest senders. */
const MAX_SUGGESTIONS = 200
/** The maximum number of people to choose from, if several match the sender field. */
const MAX_CHOICES = 8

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
  #senders = el('div', { class: 'senders' })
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
  /** The people whom the sender field may mean. @type {string[]} */
  #candidates = []
  /** Whether `findPeople` is being asked for them. */
  isFindingSender = false
  #finder
  #context
  #changed

  /** @param {import('./context.js').Context} context @param {() => void} changed */
  constructor(context, changed) {
    this.#context = context
    this.#changed = changed
    this.#sender.parentElement?.after(this.#senders)
    this.#finder = new PeopleSearch(context)
    this.#details.ontoggle = context.changed
    this.element.onchange = ({ target }) => {
      this.conversation = this.#scope.value
      if (target === this.#sender) this.#findSender()
      changed()
    }
  }

  /** Whether there is no search, since the sender field names several people, or is still being looked up. */
  get isUndecided() {
    return this.isFindingSender || this.#candidates.length > 1
  }

  /** Whether the sender field matches nobody who is known, and is taken as a user ID. */
  get isSenderUnknown() {
    return Boolean(this.#sender.value.trim()) && !this.#candidates.length
  }

  /** @returns {Omit<import('./results.js').Query, 'text'>} */
  get value() {
    const [sender, from, to] = [this.#sender.value.trim(), this.#from, this.#to]
    const isSet = (/** @type {HTMLInputElement} */ field) => field.value && field.validity.valid
    return {
      conversation: this.conversation || undefined,
      sender: sender ? (this.#candidates[0] ?? sender) : undefined,
      from_ms: isSet(from) ? Math.max(0, startOf(from.value)) : undefined,
      to_ms: isSet(to) ? Math.max(0, startOf(to.value, 1) - 1) : undefined,
    }
  }

  clear() {
    for (const [, , field] of this.#labels) field.value = ''
    this.#details.open = false
    this.#finder.stop()
    this.#candidates = []
    this.isFindingSender = false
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
    this.#drawSenders()
    this.#loadMembers()
    setOptions(
      this.#suggestions,
      [...this.#people().values()].map((name) => [name, '']),
    )
  }

  /** The suggested users' names, with the ID where a name is ambiguous. @returns {Map<string, string>} by ID */
  #people() {
    const { client } = this.#context
    const rows = client.conversations.value.filter(({ id }) => !this.conversation || id === this.conversation)
    const others = rows.flatMap((row) => row.with ?? []).slice(0, MAX_SUGGESTIONS)
    const users = [...new Set([client.user, ...this.#seen, ...others])]
    const names = users.map((user) => this.#context.nameOf(user))
    const isAmbiguous = (/** @type {string} */ name) =>
      users.includes(name) || names.indexOf(name) !== names.lastIndexOf(name)
    return new Map(
      names.map((name, at) => [
        users[at],
        name !== users[at] && isAmbiguous(name) ? `${name} (${users[at]})` : name,
      ]),
    )
  }

  /** Finds whom the sender field means: by a known ID, by a whole name, or else by a part of one. */
  async #findSender() {
    const text = this.#sender.value.trim()
    const matching = () => {
      const people = [...this.#people()]
      if (people.some(([user]) => user === text)) return [text]
      const names = (/** @type {[string, string]} */ [user, name]) => [name, this.#context.bareNameOf(user)]
      const matches = people.map((person) => Math.max(...names(person).map((name) => matchOf(name, text))))
      const least = matches.includes(4) ? 4 : matches.some((match) => match > 1) ? 2 : 1
      return people.filter((_, at) => matches[at] >= least).map(([user]) => user)
    }
    this.#finder.stop()
    this.#candidates = text ? matching() : []
    const isExact = [...this.#people()].some((person) => person.includes(text))
    this.isFindingSender = Boolean(text && !isExact && this.#context.host.extension('findPeople'))
    if (!this.isFindingSender) return
    await this.#finder.find(text)
    if (text !== this.#sender.value.trim() || this.#finder.isBusy) return
    for (const user of this.#finder.users) this.#seen.add(user)
    const matched = matching()
    this.#candidates = matched.length ? matched : this.#finder.users
    this.isFindingSender = false
    this.#changed()
  }

  /** Says who was found, or lets the user choose. */
  #drawSenders() {
    const { say, distinctNameOf } = this.#context
    const choose = (/** @type {string} */ user) => {
      this.#sender.value = this.#people().get(user) ?? user
      this.#sender.focus()
      this.#candidates = [user]
      this.#changed()
    }
    const choice = (/** @type {string} */ user) =>
      button(distinctNameOf(user), () => choose(user), { key: user, class: 'text-button' })
    const users = this.isFindingSender ? [] : this.#candidates.slice(0, MAX_CHOICES)
    const only = users.length === 1 && say('searchSenderIs', { name: distinctNameOf(users[0]) })
    render(this.#senders, only ? [only] : users.map(choice))
  }

  #loadMembers() {
    const { client, changed } = this.#context
    const row = this.conversation ? this.#context.rowOf(this.conversation) : undefined
    if (
      !row ||
      row.preview ||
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
