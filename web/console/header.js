// The header of all views: the links, the search, the sign-out, and a note while the console cannot go on.

import { el, icon, logo } from '../shared/dom.js'
import { languageButton } from '../shared/language.js'
import { obstacleText } from '../shared/obstacles.js'
import { unaskedText } from '../shared/provider-parts.js'
import { path } from './api.js'
import { healthSummary } from './cluster-view.js'
import { confirmChange } from './confirm.js'
import { leave } from './door.js'
import { input } from './fields.js'
import { NO_ANSWER } from './findings.js'
import { draft, hasSecrets } from './kept.js'
import { button, setText } from './parts.js'
import { loadPeople, lookUp, nameOf } from './people.js'
import { say } from './words.js'

/** The views that have a link, by their names in the address. */
const LINKED = /** @type {const} */ ([
  'users',
  'invite',
  'search',
  'reports',
  'filter',
  'webhooks',
  'push',
  'sites',
  'policies',
  'tokens',
])

/** @param {import('./main.js').Context} context @param {import('../shared/session.js').ConsoleSession} session */
export function pageHeader({ api, watch }, session) {
  const links = ['', ...LINKED].map((view) => ({
    view,
    link: el('a', { href: `#/${view}` }, say(/** @type {'users'} */ (view || 'cluster'))),
  }))
  const nav = el(
    'nav',
    { ariaLabel: say('main') },
    ...links.map(({ link }) => link),
    el('a', { href: 'api' }, say('reference')),
  )
  const [dot, sentence] = [el('span', { class: 'dot' }), el('span', { class: 'hidden-text' })]
  const obstacle = el('p', { class: 'note bad', role: 'status', hidden: true })
  const language = languageButton()
  const bar = el(
    'div',
    { class: 'frame' },
    el('a', { class: 'skip', href: '#main', onclick: skipToContent }, say('skip')),
    el('a', { class: 'mark', href: '#/' }, logo(26), el('span', { class: 'name' }, 'Roost'), dot, sentence),
    nav,
    searchForm(api),
    el('div', { class: 'end' }, language, button(say('leave'), confirmLeaving, 'quiet small')),
  )
  const unasked = session.credentials_not_asked && el('p', { class: 'note warn' })
  if (unasked) {
    const draw = () => setText(unasked, unaskedText(nameOf(session.user)))
    draw()
    loadPeople([session.user]).then(draw)
  }

  let isAtCluster = false
  /** @type {import('./watch.js').Cluster | undefined} */
  let latest
  /** The cluster's view says it by itself. */
  function showObstacle() {
    const isOffline = latest?.findings[0] === NO_ANSWER
    const text = isOffline ? obstacleText('offline') : latest?.sends === false ? say('no_quorum') : ''
    obstacle.hidden = !text || isAtCluster
    setText(obstacle, text)
  }

  const stop = watch.subscribe((cluster) => {
    const health = healthSummary(cluster)
    dot.className = `dot ${health.level}`
    setText(sentence, health.sentence)
    latest = cluster
    showObstacle()
  })
  /** @param {string} current the view's name */
  const markCurrent = (current) => {
    for (const { view, link } of links) link.ariaCurrent = view === current ? 'page' : null
    const link = nav.querySelector('[aria-current]')
    if (link instanceof HTMLElement) nav.scrollLeft = link.offsetLeft - nav.clientWidth / 2
    isAtCluster = !current
    showObstacle()
  }
  return { node: el('header', { class: 'top' }, bar, obstacle, unasked), stop, markCurrent, language }
}

/** @param {import('./api.js').Api} api */
function searchForm(api) {
  const field = input({
    type: 'search',
    name: 'id',
    placeholder: say('find_short'),
    ariaLabel: say('find_hint'),
  })
  const form = el('form', { class: 'find', role: 'search' }, icon('search', 18), field)
  draft('header', form)
  form.onsubmit = async (event) => {
    event.preventDefault()
    const text = field.value.trim()
    if (text) location.hash = await addressOf(api, text)
  }
  return form
}

/** The page of the user or conversation with this ID, or else the search for it. @param {import('./api.js').Api} api @param {string} text */
async function addressOf(api, text) {
  const [user, page] = await Promise.all([
    lookUp(text, true).catch(() => undefined),
    api.get(path`/v1/conversations?prefix=${text}&limit=1`).catch(() => undefined),
  ])
  if (page?.conversations[0]?.id === text) return path`#/conversations/${text}`
  return user && user.state !== 'unknown' ? path`#/users/${text}` : path`#/users?search=${text}`
}

async function confirmLeaving() {
  const question = { title: say('leave_title'), says: say('leave_says'), action: say('leave'), run: () => {} }
  if (!hasSecrets() || (await confirmChange(question))) leave()
}

/** Handles the skip link, since the router would treat `#main` as a view. @param {Event} event */
function skipToContent(event) {
  event.preventDefault()
  document.querySelector('h1')?.focus()
}
