// The marketplace's page, for buyers, sellers and support staff.

import { Roost } from 'roost-im/elements'
import { button, cardOf, element, POLL } from './cards.js'
import { LISTINGS } from './listings.js'

const part = (/** @type {string} */ id) => /** @type {HTMLElement} */ (document.getElementById(id))

/** Shows why an action failed. @param {Promise<unknown>} action */
function attempt(action) {
  part('problem').textContent = ''
  action.catch((error) => (part('problem').textContent = error.message))
}

/** @param {string} id of a form with one field @param {(value: string) => Promise<unknown>} submit */
function onSubmit(id, submit) {
  part(id).onsubmit = (event) => {
    event.preventDefault()
    attempt(submit(part(id).querySelector('input')?.value.trim().toLowerCase() ?? ''))
  }
}

/** Calls the marketplace's server. @param {string} name @param {Record<string, string>} [query] */
async function call(name, query) {
  const response = await fetch(`/api/${name}?${new URLSearchParams(query)}`, { method: 'POST' })
  if (!response.ok) throw new Error(await response.text())
  return response.json()
}

/** Stands in for a real login. @param {string} user empty to sign out */
async function setSession(user) {
  // biome-ignore lint/suspicious/noDocumentCookie: older browsers have no Cookie Store API.
  document.cookie = `market-user=${user}; samesite=strict${user ? '' : '; max-age=0'}`
  location.replace('/')
}

/** @param {string[]} nodes @param {string} user */
function showMarket(nodes, user) {
  const roost = new Roost({ nodes, user, token: async () => (await call('token')).token })
  const chat = document.createElement('roost-chat')
  chat.client = roost
  chat.hideEmpty = true
  chat.renderMessage = (message) =>
    cardOf(message, {
      user,
      answer: ({ conversation, seq }, status) =>
        attempt(call('answer', { conversation, seq: String(seq), status })),
      vote: ({ conversation, seq }, option) => attempt(roost.react(conversation, seq, option)),
    })
  part('chat').append(chat)

  const showTab = (/** @type {string} */ label) => {
    chat.label = label
    for (const tab of part('tabs').children) tab.ariaPressed = String(tab.id === label)
  }
  for (const label of ['buying', 'selling']) {
    part(label).onclick = () => {
      showTab(label)
      chat.open()
    }
    roost.badge({ label }).subscribe((n) => (part(`${label}-badge`).textContent = n ? String(n) : ''))
  }
  showTab('buying')

  const contact = async (/** @type {string} */ listing) => {
    chat.open((await call('chat', { listing })).conversation)
    showTab('buying')
  }
  for (const { id, title, price, seller } of LISTINGS) {
    const action = seller === user ? 'Yours' : button('Ask the seller', () => attempt(contact(id)))
    part('listings').append(
      element('li', { id }, element('a', { href: `#${id}` }, `${title}, $${price}`), action),
    )
  }

  const open = () => chat.target?.conversation ?? ''
  chat.addEventListener('roost-open', () => {
    part('deal').hidden = !open()
    part('offer').hidden = chat.label !== 'buying'
  })
  onSubmit('offer', (price) => call('offer', { conversation: open(), price, client_id: crypto.randomUUID() }))
  part('poll').onclick = () =>
    attempt(
      roost.send({
        conversation: open(),
        body: 'When shall we meet?',
        content_type: POLL,
        data: { options: 'Friday\nSaturday\nSunday' },
      }),
    )

  // The logout comes first, since leaving the page would interrupt it.
  part('sign-out').onclick = () => attempt(roost.logout().finally(() => setSession('')))
  part('market').hidden = false
}

/** @param {string[]} nodes */
function showSupport(nodes) {
  /** @param {string} conversation */
  function inspect(conversation) {
    const chat = document.createElement('roost-chat')
    chat.nodes = nodes
    chat.observe = conversation
    chat.token = async () => (await call('inspect', { conversation })).token
    chat.names = (user) => user[0].toUpperCase() + user.slice(1)
    chat.renderMessage = (message) => cardOf(message)
    part('chat').replaceChildren(chat)
  }

  onSubmit('find', async (of) => {
    /** @type {import('roost-im').Conversation[]} */
    const chats = await call('chats', { of })
    const rows = chats.map(({ id, name, with: other, last }) =>
      element(
        'li',
        {},
        button(`${name} with ${other}`, () => inspect(id)),
        element('span', {}, last?.body ?? ''),
      ),
    )
    part('found').replaceChildren(...rows)
  })
  part('sign-out').onclick = () => setSession('')
  part('support').hidden = false
}

async function start() {
  const { nodes, user } = await call('session')
  part('sign-out').textContent = `Sign out ${user}`
  part('sign-out').hidden = false
  if (user === 'support') showSupport(nodes)
  else showMarket(nodes, user)
}

onSubmit('sign-in', setSession)
if (document.cookie.includes('market-user=')) attempt(start())
else part('sign-in').hidden = false
