// The dialogs that create a channel, and change its name, topic and settings.

import { isForAnnouncements, isOpen } from './channels.js'
import { openFormDialog } from './controls.js'
import { el } from './dom.js'
import { nameField } from './new-chat.js'
import { may } from './rights.js'
import { topicOfChannel } from './topic.js'

/**
 * @typedef {import('./context.js').Context} Context
 * @typedef {import('../types.js').Conversation} Conversation
 * @typedef {import('../types.js').Terms} Terms
 */

/** In characters. At three bytes each, it leaves room in the conversation's `data`. */
const MAX_TOPIC_LENGTH = 250

/** @param {HTMLInputElement} input @param {string} text @param {import('./dom.js').Child[]} notes */
const choice = (input, text, ...notes) =>
  el('label', {}, input, el('span', {}, text, notes.length > 0 && el('small', {}, ' ', ...notes)))

/** @param {Context} context @param {string} name @param {string} topic */
function descriptionFields({ say }, name, topic) {
  const inputs = {
    name: nameField(name),
    topic: el('input', { class: 'field', autocomplete: 'off', dir: 'auto', maxLength: MAX_TOPIC_LENGTH }),
  }
  inputs.topic.value = topic
  return {
    fields: [
      el('label', { class: 'labelled' }, say('channelName'), inputs.name),
      el('label', { class: 'labelled' }, say('topic'), inputs.topic),
    ],
    read: () => ({ name: inputs.name.value.trim(), topic: inputs.topic.value.trim() }),
  }
}

/** @param {Context} context @param {Conversation} [channel] none for a new one */
function termsFields({ say }, channel) {
  const wasOpen = Boolean(channel && isOpen(channel))
  const mentionAll = channel?.terms?.mention_all ?? (channel?.kind === 'channel' ? 'admins' : 'members')
  const [wasAnnouncing, wasRestricted] = [
    Boolean(channel && isForAnnouncements(channel)),
    mentionAll !== 'members',
  ]
  const radio = (/** @type {boolean} */ checked) => el('input', { type: 'radio', name: 'access', checked })
  const checkbox = (/** @type {boolean} */ checked) => el('input', { type: 'checkbox', checked })
  const [open, closed] = [radio(wasOpen || !channel), radio(!wasOpen && Boolean(channel))]
  const [announcing, restricted] = [checkbox(wasAnnouncing), checkbox(wasRestricted)]
  const opensHistory = channel && !wasOpen && channel.terms?.history !== 'joined'
  /** @param {HTMLInputElement} box */
  const who = (box) => (box.checked ? 'admins' : 'members')
  return {
    fields: [
      el(
        'fieldset',
        { class: 'choices' },
        el('legend', {}, say('channelAccess')),
        choice(open, say('openChannel'), say('openChannelText'), opensHistory && ` ${say('opensHistory')}`),
        choice(closed, say('privateChannel'), say('privateChannelText')),
      ),
      el(
        'div',
        { class: 'choices' },
        choice(announcing, say('announcements'), say('announcementsText')),
        choice(restricted, say('restrictMentionAll')),
      ),
    ],
    /** Only what the user has changed. @returns {Terms} */
    read: () => ({
      ...(open.checked !== wasOpen && { listed: open.checked, join: open.checked ? 'anyone' : 'added' }),
      // Members who cannot write must not speak through the name or the topic.
      ...(announcing.checked !== wasAnnouncing && { write: who(announcing), change: 'admins' }),
      ...(restricted.checked !== wasRestricted && { mention_all: who(restricted) }),
    }),
  }
}

/** Refuses the name of another open channel. @param {Context} context @param {string} name @param {string} [ownId] */
async function checkName({ client, say }, name, ownId) {
  const { conversations } = await client.browse({ text: name })
  const isSame = (/** @type {string} */ other) =>
    !name.localeCompare(other, undefined, { sensitivity: 'accent' })
  if (conversations.some((it) => it.id !== ownId && isSame(it.name ?? ''))) throw new Error(say('nameTaken'))
}

/** @param {Context} context @param {string} suggestedName @param {(target: import('../roost.js').Target) => void} onCreated */
export function openNewChannel(context, suggestedName, onCreated) {
  const { client, say } = context
  const [description, terms] = [descriptionFields(context, suggestedName, ''), termsFields(context)]
  const create = async () => {
    const { name, topic } = description.read()
    await checkName(context, name)
    const conversation = await client.createConversation({
      name,
      members: [],
      ...(topic && { data: { topic } }),
      terms: { ...terms.read(), change: 'admins', notices: true, quiet_threads: true },
    })
    return { conversation }
  }
  const fields = [...description.fields, ...terms.fields]
  openFormDialog(context, { title: say('newChannel'), action: say('create'), fields }, create, onCreated)
}

/** @param {Context} context @param {Conversation} opened */
export function openChannelSettings(context, opened) {
  const { client, say } = context
  const before = { name: opened.name ?? '', topic: topicOfChannel(opened) }
  const description = may(opened, 'change') && descriptionFields(context, before.name, before.topic)
  const terms = may(opened, 'set_terms') && termsFields(context, opened)
  let known = opened
  const save = async () => {
    const { name, topic } = description ? description.read() : before
    const changedTerms = terms ? terms.read() : {}
    if (name !== before.name || changedTerms.listed) await checkName(context, name, opened.id)
    const change = {
      ...(name !== before.name && { name }),
      // `data` is replaced as a whole.
      ...(topic !== before.topic && { data: { ...known.data, topic }, version: known.version ?? 0 }),
      ...(Object.keys(changedTerms).length > 0 && { terms: changedTerms }),
    }
    if (!Object.keys(change).length || (await client.changeConversation(opened.id, change)).done) return
    known = await client.conversation(opened.id)
    throw new Error(say('changedMeanwhile'))
  }
  const fields = [...(description ? description.fields : []), ...(terms ? terms.fields : [])]
  openFormDialog(context, { title: say('channelSettings'), action: say('save'), fields }, save)
}
