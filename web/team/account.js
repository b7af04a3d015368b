// The dialog for the person's own account: profile, notifications, quiet hours, devices, language and sign-out.

import { el } from '../shared/dom.js'
import { languageButton } from '../shared/language.js'
import { devicesSection } from './devices.js'
import { notificationsSection } from './notifications.js'
import { button, confirmFirst, dialog } from './parts.js'
import { profileForm } from './profile.js'
import { quietHoursSection } from './quiet-hours.js'
import { read } from './stored.js'
import { say } from './words.js'

/** @param {import('../../sdk/roost.js').Roost} client @param {string} device @param {() => void} leave */
export function openAccount(client, device, leave) {
  const signOut = button('danger', 'signOut', async () => {
    const n = client.outbox.value.filter(({ seq }) => !seq).length
    const says = [
      say('signOutSays'),
      n > 0 && say('unsent', { n }),
      read().session?.renewable && say('needsLink'),
    ]
    if (await confirmFirst(say('signOutTitle'), says, say('signOut'))) leave()
  })
  const [profile, devices] = [profileForm(client), devicesSection(client.user, device)]
  const sheet = dialog(
    'account',
    profile.node,
    notificationsSection(client),
    quietHoursSection(client),
    devices.node,
    el('div', { class: 'row part' }, languageButton(), signOut),
  )
  for (const { stop } of [profile, devices]) sheet.addEventListener('close', stop)
  // The focus in the name's field would open a phone's keyboard.
  sheet.querySelector('button')?.focus()
}
