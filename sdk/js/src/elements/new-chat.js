// The dialogs that start a direct conversation or a group, and add members. Without `findPeople` they ask for user IDs.

import { isGuest } from './channels.js'
import { openFormDialog } from './controls.js'
import { el } from './dom.js'
import { peoplePicker } from './people.js'

/**
 * @typedef {import('./context.js').Context} Context
 * @typedef {import('../roost.js').Target} Target
 */

/** The maximum number of people offered as checkboxes. */
const MAX_CHECKBOXES = 50
/** The members of a larger conversation are not read, and adding one again changes nothing. */
const MAX_KNOWN_MEMBERS = 5_000

/** @param {Record<string, unknown>} properties */
const field = (properties) => el('input', { class: 'field', autocomplete: 'off', dir: 'auto', ...properties })
/** The properties of a field for user IDs. */
const ID_FIELD = { autocapitalize: 'none', spellcheck: false }

export const nameField = (value = '') =>
  field({ required: true, maxLength: 60, pattern: '.*[^\\s\\p{DI}].*', value })

/** @param {Context} context @param {(target: Target) => void} onStarted */
export function openNewChat(context, onStarted) {
  const { say } = context
  if (context.host.extension('findPeople')) {
    const picker = peoplePicker(context, (to) => {
      dialog.close()
      onStarted({ to })
    })
    const dialog = context.dialog(say('newChat'), picker)
    return
  }
  const user = field({ ...ID_FIELD, required: true, pattern: '.*\\S.*' })
  const fields = [el('label', { class: 'labelled' }, say('userId'), user)]
  openFormDialog(
    context,
    { title: say('newChat'), action: say('start'), fields, worksOffline: true },
    async () => ({ to: user.value.trim() }),
    onStarted,
  )
}

/** @param {Context} context @param {string[]} people the users that the application suggests, which are preselected @param {(target: Target) => void} onStarted */
export function openNewGroup(context, people, onStarted) {
  const { client, say } = context
  const [name, members] = [nameField(), membersField(context, people)]
  const fields = [el('label', { class: 'labelled' }, say('groupName'), name), ...members.fields]
  const create = async () => ({
    conversation: await client.createConversation({ name: name.value.trim(), members: members.chosen() }),
  })
  openFormDialog(context, { title: say('newGroup'), action: say('create'), fields }, create, onStarted)
}

/** @param {Context} context @param {import('../types.js').Conversation} conversation @param {() => void} onAdded */
export function openAddMembers(context, { id, terms, member_count = 0 }, onAdded) {
  const { client, say } = context
  /** @type {Set<string>} */
  const members = new Set()
  const load = async () => {
    for (const { user } of await client.members(id)) members.add(user)
    context.changed()
  }
  if (member_count <= MAX_KNOWN_MEMBERS) load().catch(() => {})
  const { fields, chosen } = membersField(context, [], members)
  const history = el(
    'p',
    { class: 'aside' },
    say(terms?.history === 'joined' ? 'seesNoHistory' : 'seesHistory'),
  )
  const add = async () => chosen().length && client.addMembers(id, chosen())
  const form = { title: say('addMembers'), action: say('add'), fields: [history, ...fields] }
  openFormDialog(context, form, add, onAdded)
}

/** @param {Context} context @param {string[]} people those who are chosen at first @param {Set<string>} [members] it may grow later */
function membersField(context, people, members = new Set()) {
  // Only an administrator adds a guest.
  const isOffered = (/** @type {string} */ user) => !members.has(user) && !isGuest(context, user)
  const { client, say, nameOf } = context
  const others = (/** @type {string[]} */ users) =>
    [...new Set(users)].filter((user) => user && user !== client.user)
  if (context.host.extension('findPeople')) {
    const chosen = new Set(others(people))
    return { fields: [peoplePicker(context, chosen, isOffered)], chosen: () => [...chosen] }
  }
  const boxes = others([...people, ...client.conversations.value.flatMap((row) => row.with ?? [])])
    .slice(0, MAX_CHECKBOXES)
    .map((user) => el('input', { type: 'checkbox', value: user, checked: people.includes(user) }))
  const idsField = field(ID_FIELD)
  const labels = boxes.map((box) => el('label', {}, box, nameOf(box.value)))
  const choices = el('fieldset', { class: 'choices' }, el('legend', {}, say('groupWith')), ...labels)
  context.keepDrawn(choices, () => {
    for (const [at, label] of labels.entries()) label.hidden = !isOffered(boxes[at].value)
    choices.hidden = labels.every(({ hidden }) => hidden)
  })
  return {
    fields: [choices, el('label', { class: 'labelled' }, say('groupOthers'), idsField)],
    chosen: () =>
      others([
        ...boxes.filter((box) => box.checked).map((box) => box.value),
        ...idsField.value.split(/[,，、]/).map((user) => user.trim()),
      ]),
  }
}
