// The console: signs in, and shows the view that the address names.
//
//   #/                        the cluster
//   #/users, #/users/ID       the list of users (`?search=TEXT`), and one user
//   #/invite, #/invite/USER   invitations, and the sign-in settings
//   #/conversations/ID        a conversation; with `?seq=N`, one of its messages
//   #/search                  the search indexes, and searching
//   #/reports                 what users have reported
//   #/filter                  the message filter
//   #/webhooks                the webhooks and their delivery status
//   #/push                    push senders and WeChat bridges
//   #/sites                   a hub's sites, or a site's own link
//   #/policies                what users may do
//   #/tokens, #/tokens/USER   a token for a user

import { isolate } from '../../sdk/elements/direction.js'
import { el } from '../shared/dom.js'
import { onLanguage } from '../shared/language.js'
import { finishSignIn, isHandedOver, readOptions, takeOver } from '../shared/provider.js'
import { keep, onSignOut, signIn } from '../shared/session.js'
import { Api } from './api.js'
import { clusterView } from './cluster-view.js'
import { LATE_CHANGE } from './confirm.js'
import { conversationView } from './conversation-view.js'
import { followRefusal, followSignOut, sessionEnd, showDoor } from './door.js'
import { filterView } from './filter-view.js'
import { pageHeader } from './header.js'
import { invitationsView } from './invitations-view.js'
import { keepOnlyFor } from './kept.js'
import { decoded, retryFailedLoads } from './parts.js'
import { usePeopleOf } from './people.js'
import { policiesView } from './policies-view.js'
import { pushView } from './push-view.js'
import { reportsView } from './reports-view.js'
import { searchView } from './search-view.js'
import { sitesView } from './sites-view.js'
import { tokensView } from './tokens-view.js'
import { userView } from './user-view.js'
import { usersView } from './users-view.js'
import { ClusterMonitor } from './watch.js'
import { webhooksView } from './webhooks-view.js'

/** @typedef {{ api: Api, watch: ClusterMonitor }} Context */
/** @typedef {{ node: HTMLElement, title: string, stop: () => void }} View */

/** @type {Record<string, (context: Context, id: string, query: URLSearchParams) => View>} */
const VIEWS = {
  '': clusterView,
  users: (context, id, query) => (id ? userView(context, id) : usersView(context, query)),
  invite: invitationsView,
  conversations: conversationView,
  search: searchView,
  reports: reportsView,
  filter: filterView,
  webhooks: webhooksView,
  push: pushView,
  sites: sitesView,
  policies: policiesView,
  tokens: tokensView,
}

/** An address that names no view shows the cluster. */
function route() {
  const [, name = '', id = '', query] = /^#\/(\w+)(?:\/([^?]*))?(\?.*)?$/.exec(location.hash) ?? []
  const isView = Object.hasOwn(VIEWS, name) && (id || name !== 'conversations')
  return { name: isView ? name : '', id: decoded(id), query: new URLSearchParams(query) }
}

/** @param {import('../shared/session.js').ConsoleSession} session */
function run(session) {
  const api = new Api(session, followRefusal)
  const context = { api, watch: new ClusterMonitor(api) }
  usePeopleOf(api)
  const main = el('main', { id: 'main' })
  /** @type {View | undefined} */
  let current
  let header = pageHeader(context, session)

  function show() {
    if (sessionEnd.aborted) return
    const { name, id, query } = route()
    current?.stop()
    current = VIEWS[name](context, id, query)
    main.replaceChildren(current.node)
    document.title = `${isolate(current.title)} · Roost`
    header.markCurrent(name)
  }

  document.body.replaceChildren(header.node, main)
  addEventListener('hashchange', () => {
    for (const dialog of document.querySelectorAll('dialog')) dialog.close()
    show()
    scrollTo(0, 0)
    main.querySelector('h1')?.focus({ preventScroll: true })
  })
  addEventListener(LATE_CHANGE, show)
  let wasAvailable = true
  context.watch.subscribe(({ isAvailable }) => {
    if (isAvailable && !wasAvailable) retryFailedLoads()
    wasAvailable = isAvailable
  })
  const stopTranslating = onLanguage(() => {
    header.stop()
    const next = pageHeader(context, session)
    // The language switch is in the header that is being replaced, so restore its focus.
    const hadFocus = header.node.contains(document.activeElement)
    header.node.replaceWith(next.node)
    header = next
    show()
    if (hadFocus) next.language.focus()
  })
  sessionEnd.addEventListener('abort', () => {
    stopTranslating()
    current?.stop()
    header.stop()
    api.close()
  })
}

/** @returns the session, unless there is none or the page is leaving for the provider */
async function findSession() {
  const returned = await finishSignIn('console')
  if (returned) keep({ page: 'console', ...returned })
  const session = await signIn('console')
  keepOnlyFor(session)
  if (session) return session
  if (isHandedOver) await takeOver('console', await readOptions())
  else showDoor()
}

findSession().then((session) => {
  if (!session) return
  history.replaceState(null, '')
  onSignOut(followSignOut)
  run(session)
}, showDoor)
