// The button that writes a sample conversation: a group with a thread, a photo, reactions and a streamed table.

import { el, icon } from '../shared/dom.js'
import { onLanguage } from '../shared/language.js'
import { drawScenery } from './scenery.js'
import { say } from './words.js'

/** @typedef {import('./person.js').Person} Person */

/** The pause between two chunks of the streamed reply, in milliseconds. */
const CHUNK_DELAY_MS = 70

/** @param {Person} ada @param {Person} bo */
export function sampleButton(ada, bo) {
  const label = el('span')
  const button = el(
    'button',
    { class: 'button primary small sample-button', type: 'button' },
    icon('answer', 18),
    label,
  )
  onLanguage(() => {
    label.textContent = button.ariaLabel = say('sample')
  })
  button.onclick = async () => {
    if (button.ariaDisabled) return
    button.ariaDisabled = 'true'
    await write(ada, bo).catch(() => {
      label.textContent = button.ariaLabel = say('sampleFailed')
    })
    button.ariaDisabled = null
  }
  return button
}

/** @param {Person} ada @param {Person} bo */
async function write(ada, bo) {
  ada.onInput()
  document.body.classList.add('sample')
  const existing = ada.roost.conversations.value.find(({ data }) => data?.sample)
  const conversation =
    existing?.id ??
    (await bo.roost.createConversation({
      name: say('sampleGroup'),
      members: [ada.user],
      data: { sample: 'hike' },
    }))
  await ada.roost.sync()
  for (const { chat } of [ada, bo]) chat.open({ conversation })
  if (existing?.last) return

  const { seq: thread } = await bo.roost.send({ conversation, body: say('sampleQuestion') })
  await ada.roost.send({ conversation, thread, body: say('sampleOffer') })
  await bo.roost.send({ conversation, thread, body: say('sampleThanks') })
  const content = Uint8Array.from(atob(drawScenery(0)), (char) => char.charCodeAt(0))
  const files = [{ content, name: 'ridge.jpg', content_type: 'image/jpeg' }]
  const photo = await bo.roost.send({ conversation, body: say('samplePhoto'), files })
  for (const { roost } of [ada, bo]) await roost.react(conversation, photo.seq, '❤️')
  await ada.roost.react(conversation, photo.seq, '😮')
  await ada.roost.send({ conversation, body: `@${bo.name} ${say('sampleRoute')}`, mentions: [bo.user] })
  await bo.roost
    .stream(conversation, chunks(say('sampleAnswer')), { content_type: 'text/markdown' })
    .catch((error) => {
      // The visitor may stop or recall the streamed reply.
      if (error.code !== 'forbidden' && error.code !== 'not_found') throw error
    })
}

/** @param {string} text */
async function* chunks(text) {
  for (let at = 0; at < text.length; at += 3) {
    yield text.slice(at, at + 3)
    await new Promise((resolve) => setTimeout(resolve, CHUNK_DELAY_MS))
  }
}
