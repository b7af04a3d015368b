// The account's quiet hours, in which no device of the person notifies.

import { el } from '../shared/dom.js'
import { live } from '../shared/language.js'
import { newAction, requireConnection, text } from './parts.js'
import { say } from './words.js'

/** What is offered at first, in minutes after midnight. */
const USUAL = { from_minute: 22 * 60, to_minute: 7 * 60 }
const MINUTE_MS = 60_000

/** @param {import('../../sdk/roost.js').Roost} client */
export function quietHoursSection(client) {
  const { timeZone } = Intl.DateTimeFormat().resolvedOptions()
  const action = newAction('quietHours')
  const toggle = el('input', { class: 'switch', type: 'checkbox', role: 'switch', disabled: true })
  const [from, to] = [0, 1].map(() => el('input', { class: 'field', type: 'time', required: true }))
  const save = el('button', { class: 'button' }, text('saveHours'))
  const times = el(
    'div',
    { class: 'times', hidden: true },
    el('label', { class: 'labelled' }, text('quietFrom'), from),
    el('label', { class: 'labelled' }, text('quietUntil'), to),
    save,
  )
  const hint = el('p', { class: 'hint' }, text('loadingHours'))
  const form = el(
    'form',
    { class: 'part' },
    el('label', { class: 'row' }, text('quietHours'), toggle),
    hint,
    times,
  )
  form.append(action.node)
  /** What the cluster has. @type {Awaited<ReturnType<typeof client.quietHours>>} */
  let stored

  function draw() {
    const { from_minute, to_minute } = stored ?? USUAL
    const zone = stored?.time_zone ?? timeZone
    toggle.checked = Boolean(stored)
    toggle.disabled = false
    times.hidden = !stored
    from.valueAsNumber = Number(from_minute) * MINUTE_MS
    to.valueAsNumber = Number(to_minute) * MINUTE_MS
    hint.replaceChildren(
      live(() => say('quietSays', { zone })),
      zone === timeZone ? '' : live(() => ` ${say('quietMoves', { zone: timeZone })}`),
    )
  }

  async function store() {
    requireConnection(client)
    const [from_minute, to_minute] = [from, to].map(({ valueAsNumber }) =>
      Math.floor(valueAsNumber / MINUTE_MS),
    )
    const hours = toggle.checked ? { from_minute, to_minute, time_zone: timeZone } : undefined
    await client.setQuietHours(hours)
    stored = hours
    draw()
    return () => say(hours ? 'hoursSaved' : 'hoursRemoved')
  }

  times.oninput = () => to.setCustomValidity(from.value === to.value ? say('sameTimes') : '')
  toggle.onclick = () => !action.isRunning
  toggle.onchange = async () => {
    to.setCustomValidity('')
    if (!(await action.run(store, toggle))) draw()
  }
  action.submits(form, store)
  client.quietHours().then(
    (hours) => {
      stored = hours
      draw()
    },
    () => hint.replaceChildren(text('e_other')),
  )
  return form
}
