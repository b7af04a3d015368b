// The console: signs in, and shows the view that the address names.
//
//   #/                        the cluster
//   #/users, #/users/ID       the list of users, and one user
//   #/invite, #/invite/USER   invitations, and the sign-in settings
//   #/conversations/ID        a conversation; with `?seq=N`, one of its messages
//   #/search                  the search indexes, and searching
//   #/reports                 what users have reported
//   #/filter                  the message filter
//   #/webhooks                the webhooks and their delivery status
//   #/push                    push senders and WeChat bridges
//   #/policies                what users may do
//   #/tokens, #/tokens/USER   a token for a user

import { isolate } from '/sdk/elements/direction.js'
import { el, icon } from '../shared/dom.js'
import { languageButton, onLanguage } from '../shared/language.js'
import { RequestError } from '../shared/nodes.js'
import {
  failureNote,
  finishSignIn,
  hasSignedOut,
  isHandedOver,
  readOptions,
  startSignIn,
  takeOver,
} from '../shared/provider.js'
import { keep, SignInError, signIn, signOut } from '../shared/session.js'
import { Api, path } from './api.js'
import { clusterView, healthSummary } from './cluster-view.js'
import { conversationView } from './conversation-view.js'
import { filterView } from './filter-view.js'
import { invitationsView } from './invitations-view.js'
import { copyable, setText } from './parts.js'
import { policiesView } from './policies-view.js'
import { pushView } from './push-view.js'
import { reportsView } from './reports-view.js'
import { searchView } from './search-view.js'
import { tokensView } from './tokens-view.js'
import { userView } from './user-view.js'
import { usersView } from './users-view.js'
import { ClusterMonitor } from './watch.js'
import { webhooksView } from './webhooks-view.js'
import { say } from './words.js'

/** @typedef {{ api: Api, watch: ClusterMonitor }} Context */
/** @typedef {{ node: HTMLElement, title: string, stop: () => void }} View */

/** @type {Record<string, (context: Context, id: string, query: URLSearchParams) => View>} */
const VIEWS = {
  users: (context, id) => (id ? userView(context, id) : usersView(context)),
  invite: invitationsView,
  conversations: conversationView,
  search: searchView,
  reports: reportsView,
  filter: filterView,
  webhooks: webhooksView,
  push: pushView,
  policies: policiesView,
  tokens: tokensView,
}
/** The views that need no ID. */
const VIEWS_WITHOUT_ID = [
  'users',
  'invite',
  'search',
  'reports',
  'filter',
  'webhooks',
  'push',
  'policies',
  'tokens',
]

/** Stored in `history.state`, to explain after a reload why there is no session. */
const ENDED = 'ended'

/** @param {Context} context @returns {View} */
function currentView(context) {
  const [, name, id, query] = /^#\/(\w+)(?:\/(.+?))?(\?seq=\d+)?$/.exec(location.hash) ?? []
  if (VIEWS_WITHOUT_ID.includes(name) || (id && name in VIEWS))
    return VIEWS[name](context, id ? decodeURIComponent(id) : '', new URLSearchParams(query))
  return clusterView(context)
}

/** @param {Context} context */
function run(context) {
  const main = el('main', { id: 'main' })
  /** @type {View | undefined} */
  let current
  let header = pageHeader(context)

  /** @param {boolean} navigated whether the user navigated to another view */
  const show = (navigated) => {
    document.querySelector('dialog')?.close()
    current?.stop()
    current = currentView(context)
    main.replaceChildren(current.node)
    document.title = `${isolate(current.title)} · Roost`
    header.markCurrentLink()
    if (!navigated) return
    scrollTo(0, 0)
    main.querySelector('h1')?.focus({ preventScroll: true })
  }
  document.body.replaceChildren(header.node, main)
  addEventListener('hashchange', () => show(true))
  onLanguage(() => {
    header.stop()
    const next = pageHeader(context)
    // The language switch is in the header that is being replaced, so restore its focus.
    const hadFocus = header.node.contains(document.activeElement)
    header.node.replaceWith(next.node)
    header = next
    show(false)
    if (hadFocus) next.language.focus()
  })
}

/** The header shared by all views. @param {Context} context */
function pageHeader({ api, watch }) {
  const links = [
    { href: '#/', name: say('cluster'), pattern: /^(#\/?)?$/ },
    { href: '#/users', name: say('users'), pattern: /^#\/users/ },
    { href: '#/invite', name: say('invite'), pattern: /^#\/invite/ },
    { href: '#/search', name: say('search'), pattern: /^#\/search/ },
    { href: '#/reports', name: say('reports'), pattern: /^#\/reports/ },
    { href: '#/filter', name: say('filter'), pattern: /^#\/filter/ },
    { href: '#/webhooks', name: say('webhooks'), pattern: /^#\/webhooks/ },
    { href: '#/push', name: say('push'), pattern: /^#\/push/ },
    { href: '#/policies', name: say('policies'), pattern: /^#\/policies/ },
    { href: '#/tokens', name: say('tokens'), pattern: /^#\/tokens/ },
    { href: '/api', name: say('reference'), pattern: /^#\/api/ },
  ].map(({ href, name, pattern }) => ({ pattern, link: el('a', { href }, name) }))

  const field = el('input', {
    class: 'field',
    type: 'search',
    name: 'id',
    placeholder: say('find_hint'),
    ariaLabel: say('find_hint'),
    autocomplete: 'off',
    spellcheck: false,
  })
  const search = el('form', { class: 'find', role: 'search' }, icon('search', 18), field)
  search.onsubmit = async (event) => {
    event.preventDefault()
    const id = field.value.trim()
    if (id) location.hash = `#/${await viewForId(api, id)}/${encodeURIComponent(id)}`
  }

  const dot = el('span', { class: 'dot' })
  const sentence = el('span', { class: 'hidden-text' })
  const signOutButton = el('button', { class: 'button quiet small', type: 'button' }, say('leave'))
  signOutButton.onclick = () => {
    hasSignedOut('console', true)
    endSession('')
  }
  const language = languageButton()
  const node = el(
    'header',
    { class: 'frame' },
    el('a', { class: 'skip', href: '#main', onclick: skipToContent }, say('skip')),
    el(
      'a',
      { class: 'mark', href: '#/' },
      el('img', { src: '/web/shared/mark.svg', alt: '', width: 31, height: 26 }),
      'Roost',
      dot,
      sentence,
    ),
    el('nav', { ariaLabel: say('main') }, ...links.map(({ link }) => link)),
    search,
    el('div', { class: 'end' }, language, signOutButton),
  )
  const stop = watch.subscribe((cluster) => {
    const health = healthSummary(cluster)
    dot.className = `dot ${health.level}`
    setText(sentence, health.sentence)
  })
  const markCurrentLink = () => {
    for (const { link, pattern } of links) link.ariaCurrent = pattern.test(location.hash) ? 'page' : null
  }
  return { node, stop, markCurrentLink, language }
}

/** Handles the skip link, since the router would treat `#main` as a view. @param {Event} event */
function skipToContent(event) {
  event.preventDefault()
  document.querySelector('h1')?.focus()
}

/**
 * Asks the cluster whether an ID belongs to a user or a conversation, since both look alike.
 * @param {Api} api @param {string} id
 */
async function viewForId(api, id) {
  const queue = await api.get(`${path`/v1/users/${id}/queue`}?limit=1`).catch(() => undefined)
  if (queue?.tail) return 'users'
  const members = await api.get(`${path`/v1/conversations/${id}/members`}?limit=1`).catch(() => undefined)
  return members ? 'conversations' : 'users'
}

/**
 * Shows how to sign in.
 * @param {'sign_in_how' | 'sign_in_old' | 'sign_in_ended' | 'sign_in_away'} why
 * @param {unknown} [failure] of a sign-in at the provider
 */
async function showSignIn(why, failure) {
  /** @type {import('../shared/provider.js').Options | undefined} */
  let options
  const outcome = el('div')
  /** @param {unknown} error */
  const fail = (error) => outcome.replaceChildren(error ? failureNote(error) : '')
  const draw = () => {
    const known = options?.provider_pages.includes('console') ? options : undefined
    // After a refusal, the provider would otherwise return the same account.
    const onclick = () => known && startSignIn('console', known, Boolean(failure)).catch(fail)
    fail(failure)
    document.body.replaceChildren(
      el(
        'main',
        { class: 'door' },
        el('img', { src: '/web/shared/mark.svg', alt: '', width: 57, height: 48 }),
        el('h1', {}, say('sign_in')),
        outcome,
        known && el('button', { class: 'button primary', type: 'button', onclick }, say('sign_in_provider')),
        el('p', {}, say(known && why === 'sign_in_how' ? 'sign_in_or' : why)),
        copyable('roost open --console'),
        languageButton(),
      ),
    )
  }
  onLanguage(draw)
  // A link works without a quorum, so the page does not wait for this.
  options = await readOptions().catch(() => undefined)
  if (options?.provider_pages.includes('console')) draw()
}

/** Signs out and reloads, so that nothing of the session stays in memory. @param {string} why */
function endSession(why) {
  signOut('console')
  history.replaceState(why, '')
  location.reload()
}

async function start() {
  try {
    const returned = await finishSignIn('console')
    if (returned) keep({ page: 'console', ...returned })
    const session = await signIn('console')
    if (!session && isHandedOver) return await takeOver('console', await readOptions())
    if (!session) return showSignIn(history.state === ENDED ? 'sign_in_ended' : 'sign_in_how')
    history.replaceState(null, '')
    const api = new Api(session, () => endSession(ENDED))
    run({ api, watch: new ClusterMonitor(api, session.nodes) })
  } catch (error) {
    if (error instanceof RequestError) return showSignIn('sign_in_how', error)
    showSignIn(error instanceof SignInError && error.code === 'unauthorized' ? 'sign_in_old' : 'sign_in_away')
  }
}

start()
