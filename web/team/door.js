// The view for somebody who is not signed in: the provider's button, an invitation, or whom to ask.

import { el } from '../shared/dom.js'
import { languageButton, onLanguage } from '../shared/language.js'
import { failureNote, startSignIn } from '../shared/provider.js'
import { button } from './parts.js'
import { invitationIn, redeem, refreshOptions } from './session.js'
import { read } from './stored.js'
import { say } from './words.js'

/**
 * @typedef {object} Door
 * @property {'new' | 'ended' | 'taken'} state whether this browser has no session, one that has ended, or another person's
 * @property {ReturnType<typeof invitationIn>} invitation from the address
 * @property {unknown} failure of the sign-in that led here
 * @property {() => void} done the invitation is used, or put aside
 * @property {() => Promise<void>} resume tries the ended session again
 * @property {() => void} leave deletes the ended session and its data
 */

/** @param {Door} door @returns {import('./main.js').View} */
export function doorView({ state, invitation, failure, done, resume, leave }) {
  const card = el('div', { class: 'card' })
  const field = el('input', { class: 'field', required: true, autocomplete: 'off', autocapitalize: 'none' })
  const outcome = el('div')
  let { options } = read()
  let isWorking = false
  /** Whether the options could not be read, so that the page does not know what to offer. */
  let isUnknown = false

  const showFailure = () => outcome.replaceChildren(failure ? failureNote(failure) : '')

  /** @param {() => Promise<unknown>} work */
  async function attempt(work) {
    if (isWorking) return
    isWorking = true
    outcome.replaceChildren(el('p', { class: 'note', role: 'status' }, say('signingIn')))
    failure = await work().then(
      () => undefined,
      (error) => error,
    )
    isWorking = false
    showFailure()
  }

  async function loadOptions() {
    const before = JSON.stringify([options?.provider_pages, isUnknown])
    try {
      options = await refreshOptions()
      isUnknown = false
    } catch (error) {
      isUnknown = !options
      if (isUnknown && !invitation) failure = error
    }
    if (before !== JSON.stringify([options?.provider_pages, isUnknown]) && !invitation) draw()
  }

  /** @param {string} secret */
  const accept = (secret) =>
    attempt(async () => {
      await redeem(secret)
      // The chat needs the nodes' addresses.
      if (!options) await loadOptions()
      done()
    })

  /** @param {boolean} anew */
  const signIn = (anew) => attempt(async () => startSignIn('chat', await refreshOptions(), anew))

  const tryAgain = () =>
    attempt(() =>
      resume().catch((error) => {
        if (error.code !== 'unauthorized') throw error
        throw { code: 'forbidden' }
      }),
    )

  /** @param {boolean} isMain whether it is the only way in */
  function pasteForm(isMain) {
    const form = el(
      'form',
      {},
      el('label', { class: 'labelled' }, say('paste'), field),
      el('button', { class: isMain ? 'button primary' : 'button' }, say('useLink')),
    )
    field.oninput = () => field.setCustomValidity('')
    form.onsubmit = (event) => {
      event.preventDefault()
      const pasted = invitationIn(field.value)
      field.setCustomValidity(pasted ? '' : say('notALink'))
      if (pasted) accept(pasted.secret)
      else field.reportValidity()
    }
    return form
  }

  /** @returns {import('../shared/dom.js').Child[]} */
  function content() {
    if (invitation)
      return [
        el('h1', {}, say('invited')),
        el('p', {}, say('invitedSays', { user: invitation.user })),
        state === 'taken' && el('p', { class: 'note warn' }, say('taken')),
        outcome,
        button('primary', say('accept'), () => accept(invitation.secret)),
        button('quiet', say('notNow'), done),
        // Only Safari on iOS has this property, and its home screen shares no storage with it.
        Reflect.get(navigator, 'standalone') === false && el('p', { class: 'hint' }, say('homeScreen')),
      ]
    const hasProvider = options?.provider_pages.includes('chat')
    const isEnded = state === 'ended'
    const says = hasProvider ? (isEnded ? 'endedSignIn' : 'signInSays') : isEnded ? 'endedAsk' : 'ask'
    return [
      el('h1', {}, say(isEnded ? 'ended' : 'welcome')),
      options && el('p', {}, say(says)),
      outcome,
      isUnknown && button('primary', say('again'), () => location.reload()),
      hasProvider && button('primary', say('signIn'), () => signIn(false)),
      hasProvider && (isEnded || Boolean(failure)) && button('', say('otherAccount'), () => signIn(true)),
      options &&
        (hasProvider
          ? el('details', {}, el('summary', {}, say('haveLink')), pasteForm(false))
          : pasteForm(true)),
      isEnded && !hasProvider && button('', say('again'), tryAgain),
      isEnded && button('quiet', say('forget'), () => confirm(say('forgetSays')) && leave()),
      options &&
        !options.url &&
        !isEnded &&
        el('p', { class: 'hint' }, say('forAdmins'), ' ', el('code', { class: 'code' }, 'roost user invite')),
    ]
  }

  function draw() {
    const mark = el('img', { src: '/web/shared/mark.svg', alt: '', width: 57, height: 48 })
    card.replaceChildren(...el('div', {}, mark, ...content()).childNodes)
    showFailure()
  }

  document.title = 'Roost'
  const stop = onLanguage(draw)
  loadOptions()
  return { nodes: [el('main', { class: 'door' }, card, languageButton())], stop }
}
