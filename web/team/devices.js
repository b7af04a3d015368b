// The person's devices: lists them, signs one out, and adds another by a link.

import { el, qrCode } from '../shared/dom.js'
import { tag } from '../shared/language.js'
import { deviceName } from './device-id.js'
import { button, confirmFirst, dialog, errorNote } from './parts.js'
import { call } from './session.js'
import { say } from './words.js'

/** @typedef {{ id: string, registered_at_ms: number, used_at_ms: number }} Device */

const PATH = '/v1/sign-in/devices'

/** @param {number} at_ms */
const day = (at_ms) => new Date(at_ms).toLocaleDateString(tag(), { dateStyle: 'medium' })

/** @param {string} user @param {string} own this device's ID */
export function devicesSection(user, own) {
  const [list, failure] = [el('ul', { class: 'devices' }), el('div')]
  const add = button('small', say('addDevice'), () => openLink(user, load))

  /** @param {Device} device */
  function entry({ id, registered_at_ms, used_at_ms }) {
    const name = deviceName(id)
    const signOut = button('small', say('signOut'), () =>
      confirmFirst(say('signOutDevice', { name }), [say('signOutDeviceSays')], say('signOut'), async () => {
        await call(user, 'DELETE', `${PATH}/${encodeURIComponent(id)}`)
        load().then(() => add.focus())
      }),
    )
    signOut.ariaLabel = `${say('signOut')}: ${name}`
    const dates = say('deviceDates', { added: day(registered_at_ms), used: day(used_at_ms) })
    return el(
      'li',
      { class: 'row' },
      el('div', {}, el('p', {}, name), el('p', { class: 'hint' }, dates)),
      id === own ? el('span', { class: 'badge good' }, say('thisDevice')) : signOut,
    )
  }

  async function load() {
    try {
      /** @type {{ devices: Device[] }} */
      const { devices } = await call(user, 'GET', PATH)
      devices.sort((a, b) => Number(b.id === own) - Number(a.id === own) || b.used_at_ms - a.used_at_ms)
      list.replaceChildren(...devices.map(entry))
      failure.replaceChildren()
    } catch (error) {
      failure.replaceChildren(errorNote(error))
    }
  }

  load()
  const heading = el('div', { class: 'row' }, el('h3', {}, say('devices')), add)
  return el('section', { class: 'part' }, heading, list, failure)
}

/** Shows a link that signs one more device in. @param {string} user @param {() => void} closed */
async function openLink(user, closed) {
  const content = el('div', { class: 'stack link' })
  dialog(say('addDevice'), content).addEventListener('close', closed)
  try {
    const { url, qr, expires_at_ms } = await call(user, 'POST', PATH)
    const time = new Date(expires_at_ms).toLocaleTimeString(tag(), { timeStyle: 'short' })
    const link = el('input', { class: 'field code', readOnly: true, value: url })
    link.onfocus = () => link.select()
    const copy = button('', say('copy'), async () => {
      link.select()
      // Plain HTTP has no `navigator.clipboard`.
      if (document.execCommand('copy')) copy.textContent = say('copied')
    })
    content.append(
      el('p', {}, say('addDeviceSays', { time })),
      qrCode(qr, 240),
      el('div', { class: 'row name' }, el('label', { class: 'labelled' }, say('link'), link), copy),
      el('p', { class: 'hint' }, say('homeScreen')),
    )
  } catch (error) {
    content.append(errorNote(error))
  }
}
