// The view for somebody who is not signed in: why, and the provider's button, an invitation, or whom to ask.

import { el, logo } from '../shared/dom.js'
import { languageButton, onLanguage } from '../shared/language.js'
import { isPassing } from '../shared/nodes.js'
import { adviceOn, keepTrying, obstacleOf, obstacleText, passes, titleOf } from '../shared/obstacles.js'
import { startSignIn } from '../shared/provider.js'
import { failureNote, keptSessionNote, providerButtons } from '../shared/provider-parts.js'
import { hasOpenRevocations } from '../shared/revocations.js'
import { refreshOptions } from './cluster.js'
import { button, confirmFirst } from './parts.js'
import { invitationIn, redeem } from './session.js'
import { read } from './stored.js'
import { say } from './words.js'

/** @typedef {import('../shared/obstacles.js').Obstacle} Obstacle */
/** @typedef {import('../shared/dom.js').Child} Child */
/**
 * @typedef {object} Door
 * @property {Obstacle | undefined} ended why this browser's session has ended, if it has one that has
 * @property {boolean} isTaken whether somebody is signed in
 * @property {ReturnType<typeof invitationIn>} invitation from the address
 * @property {boolean} isCutOff whether the address has only the beginning of an invitation
 * @property {unknown} failure of the sign-in that led here
 * @property {() => Promise<void>} check asks a node about the session, and replaces this view if that has changed
 * @property {() => void} done the invitation is used, or put aside
 * @property {() => void} leave deletes the ended session and its data
 */

/** It outlives the views, and keeps what was pasted. */
const field = el('input', { class: 'field', required: true, autocomplete: 'off', autocapitalize: 'none' })
field.oninput = () => field.setCustomValidity('')

/** @param {Door} door @returns {import('./main.js').View} */
export function doorView({ ended, isTaken, invitation, isCutOff, failure, check, done, leave }) {
  const [card, outcome, details] = [el('div', { class: 'card' }), el('div'), el('details')]
  let { options } = read()
  let isWorking = false
  /** Why the cluster cannot be asked. @type {Obstacle | undefined} */
  let outage

  /** Asks what to offer, and whether the session is valid again. */
  async function refresh() {
    const shown = () => JSON.stringify([options?.provider_pages, options?.keeps_session, outage])
    const before = shown()
    try {
      options = await refreshOptions()
      if (ended) await check()
      outage = undefined
    } catch (error) {
      // Any other error of these two reads is the server's fault too.
      outage = obstacleOf(error) ?? 'no_quorum'
    }
    if (before === shown() || isWorking) return
    if (!outage && isPassing(Object(failure))) failure = undefined
    draw()
  }

  /** @param {() => Promise<unknown>} work */
  async function attempt(work) {
    if (isWorking) return
    isWorking = true
    outcome.replaceChildren(el('p', { class: 'note working', role: 'status' }, say('signingIn')))
    failure = await work().then(
      () => undefined,
      (error) => error,
    )
    isWorking = false
    draw()
  }

  /** @param {string} secret */
  const accept = (secret) =>
    attempt(async () => {
      await redeem(secret)
      field.value = ''
      // The chat needs the nodes' addresses.
      if (!options) await refreshOptions().catch(() => {})
      done()
    })

  /** @param {import('../shared/provider.js').Prompt} [prompt] */
  const signIn = (prompt) => attempt(async () => startSignIn('chat', await refreshOptions(), prompt))

  /** @param {boolean} isMain whether it is the first way in */
  function pasteForm(isMain) {
    const form = el(
      'form',
      {},
      el('label', { class: 'labelled' }, say('paste'), field),
      el('button', { class: isMain ? 'button primary' : 'button' }, say('useLink')),
    )
    form.onsubmit = (event) => {
      event.preventDefault()
      const pasted = invitationIn(field.value)
      field.setCustomValidity(pasted ? '' : say('notALink'))
      if (pasted) accept(pasted.secret)
      else field.reportValidity()
    }
    if (isMain) return form
    details.replaceChildren(el('summary', {}, say('haveLink')), form)
    return details
  }

  /** @param {NonNullable<typeof invitation>} invitation @returns {Child[]} */
  const invited = ({ user, name, secret }) => [
    el('h1', {}, say('invited')),
    el('p', {}, say('invitedSays', { user: name ? say('person', { name, user }) : user })),
    isTaken && el('p', { class: 'note warn' }, say('taken')),
    outcome,
    button('primary', 'accept', () => accept(secret)),
    button('quiet', 'notNow', done),
    // Only Safari on iOS has this property, and its home screen shares no storage with it.
    Reflect.get(navigator, 'standalone') === false && el('p', { class: 'hint' }, say('homeScreen')),
  ]

  /** @returns {Child[]} */
  const cutOff = () => [
    el('h1', {}, titleOf('incomplete_link')),
    el('p', {}, adviceOn('incomplete_link')),
    outcome,
    !isTaken && pasteForm(true),
    button('quiet', 'notNow', done),
  ]

  /** @returns {Child[]} */
  function entrance() {
    const hasProvider = Boolean(options?.provider_pages.includes('chat'))
    // This person's own account leads nowhere, but somebody else may want to use the browser.
    const isBarred = ended === 'suspended' || ended === 'account_deleted' || ended === 'access_ended'
    const needsLink = !isBarred && (!hasProvider || Boolean(read().session?.renewable))
    const label = say(isBarred ? 'otherAccount' : 'signIn')
    const [first, ...others] = providerButtons({ label, failure, offersOther: Boolean(ended), start: signIn })
    first.classList.toggle('primary', !isBarred && !needsLink)
    const forget = async () =>
      (await confirmFirst(say('forget'), [say('forgetSays')], say('remove'))) && leave()
    return [
      el('h1', {}, ended ? titleOf(ended) : say('welcome')),
      ended &&
        el(
          'p',
          {},
          adviceOn(ended),
          ' ',
          ended !== 'account_deleted' && say(isBarred ? 'resumes' : 'unsentWait'),
        ),
      options && (needsLink || !ended) && el('p', {}, say(needsLink ? 'ask' : 'signInSays')),
      keptSessionNote(options),
      outcome,
      (outage || passes(ended)) && button('primary', 'again', () => attempt(refresh)),
      options && needsLink && pasteForm(true),
      ...(hasProvider ? [first, ...(isBarred || needsLink ? [] : others)] : []),
      options && !needsLink && pasteForm(false),
      ended && button('quiet', 'forget', forget),
      options &&
        !options.url &&
        !ended &&
        el('p', { class: 'hint' }, say('forAdmins'), ' ', el('code', { class: 'code' }, 'roost user invite')),
    ]
  }

  function note() {
    if (failure) return failureNote(failure)
    if (!outage) return ''
    const consequence = say(hasOpenRevocations() ? 'signOutWaits' : 'signInWaits')
    return el('p', { class: 'note warn', role: 'alert' }, obstacleText(outage), ' ', consequence)
  }

  function draw() {
    const focused = card.contains(document.activeElement) ? document.activeElement : undefined
    const content = invitation ? invited(invitation) : isCutOff ? cutOff() : entrance()
    card.replaceChildren(...el('div', {}, logo(48), ...content).childNodes)
    if (!isWorking) outcome.replaceChildren(note())
    if (focused === field) field.focus()
    else if (focused) card.querySelector('button')?.focus()
  }

  document.title = 'Roost'
  const stops = [onLanguage(draw), keepTrying(async () => (outage || passes(ended)) && refresh())]
  refresh()
  const stop = () => {
    for (const stop of stops) stop()
  }
  return { nodes: [el('main', { class: 'door' }, card, languageButton())], stop }
}
