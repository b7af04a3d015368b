// The dialog for the person's own account: profile, notifications, devices, language and sign-out.

import { el } from '../shared/dom.js'
import { languageButton } from '../shared/language.js'
import { devicesSection } from './devices.js'
import { notificationsSection } from './notifications.js'
import { button, confirmFirst, dialog } from './parts.js'
import { profileForm } from './profile.js'
import { read } from './stored.js'
import { say } from './words.js'

/** @param {import('/sdk/roost.js').Roost} client @param {string} device @param {() => void} leave */
export function openAccount(client, device, leave) {
  const signOut = button('danger', say('signOut'), () => {
    const n = client.outbox.value.filter(({ seq }) => !seq).length
    const texts = [
      say('signOutSays'),
      n > 0 && say('unsent', { n }),
      read().session?.renewable && say('needsLink'),
    ]
    confirmFirst(say('signOutTitle'), texts, say('signOut'), leave)
  })
  const language = languageButton()
  language.addEventListener('click', () => {
    sheet.close()
    openAccount(client, device, leave)
  })
  const profile = profileForm(client)
  const sheet = dialog(
    say('account'),
    profile.node,
    notificationsSection(client),
    devicesSection(client.user, device),
    el('div', { class: 'row part' }, language, signOut),
  )
  sheet.addEventListener('close', profile.stop)
  // The focus in the name's field would open a phone's keyboard.
  sheet.querySelector('button')?.focus()
}
