// Plays a scripted opening conversation, labelled as such, so that a visitor sees the demo work without typing. It
// stops as soon as a person writes, and resumes after a reload.

import { onSdkCall } from './lines.js'
import { SCRIPTED_TYPE } from './person.js'
import { say } from './words.js'

/** @typedef {import('./person.js').Person} Person */

/** The simulated reading and typing times, in milliseconds. */
const [READING_MS, TYPING_MS] = [900, 1_100]

/** @param {number} ms */
const pause = (ms) => new Promise((resolve) => setTimeout(resolve, ms))

/** @param {Person} ada @param {Person} bo */
export async function playOpening(ada, bo) {
  let isPlaying = true
  /** @param {Person} from @param {Person} to @param {string} body */
  const write = async (from, to, body) => {
    const { conversation } = from.roost.history({ to: to.user })
    if (conversation) {
      from.roost.typing(conversation.id)
      await pause(TYPING_MS)
    }
    return isPlaying ? from.send({ to: to.user }, body) : undefined
  }
  for (const person of [ada, bo]) {
    person.onInput = () => {
      isPlaying = false
    }
  }
  onSdkCall((name) => {
    if (name === 'files.upload') isPlaying = false
  })
  const steps = [
    () => write(ada, bo, say('script1')),
    () => write(bo, ada, say('script2')),
    async () => {
      const message = await write(ada, bo, say('script3'))
      await pause(READING_MS)
      if (message) await ada.roost.edit({ ...message, body: say('script3b') })
    },
    () => write(bo, ada, say('script4')),
  ]
  await Promise.all([online(ada), online(bo)])
  const history = ada.roost.history({ to: bo.user })
  // Wait for the messages of an earlier visit to load.
  while (history.conversation?.tail && !history.value.length && history.more) await pause(20)
  const existing = history.value
  // Stop on any unscripted message, which may also come from a phone.
  history.subscribe((messages) => {
    isPlaying &&= messages.slice(-steps.length).every(({ content_type }) => content_type === SCRIPTED_TYPE)
  })
  for (const step of steps.slice(existing.length)) {
    if (!isPlaying) return
    await step()
    await pause(READING_MS)
  }
  const hasGroup = ada.roost.conversations.value.some(({ kind }) => kind === 'group')
  if (!isPlaying || existing.length > steps.length || hasGroup) return
  const conversation = await ada.roost.createConversation({ name: say('scriptGroup'), members: [bo.user] })
  await ada.send({ conversation }, say('scriptGroup1'))
}

/** @param {Person} person */
const online = ({ roost }) =>
  new Promise((resolve) => {
    const stop = roost.status.subscribe(({ state }) => {
      if (state !== 'online') return
      resolve(undefined)
      queueMicrotask(() => stop())
    })
  })
