// The desk's page, for customers and agents. Its URL says who is visiting, and about which order.

import { Roost } from 'roost-im/elements'

const query = new URLSearchParams(location.search)
const isAgent = query.get('role') === 'agent'

const part = (/** @type {string} */ id) => /** @type {HTMLElement} */ (document.getElementById(id))

/** Strings become text, never markup. @param {string} tag @param {object} properties @param {(Node | string)[]} children */
function element(tag, properties, ...children) {
  const node = Object.assign(document.createElement(tag), properties)
  node.append(...children)
  return node
}

/** @param {{ message: string }} error */
function showError({ message }) {
  part('problem').textContent = message
}

/** Calls the desk's server. @param {string} name */
async function call(name) {
  const response = await fetch(`/api/${name}?${query}`, { method: 'POST' })
  if (!response.ok) throw new Error(await response.text())
  return response.json()
}

/** Gives users' names, and calls `redraw` when one arrives or changes. @param {Roost} roost @param {() => void} redraw */
function names(roost, redraw) {
  /** @type {Map<string, ReturnType<Roost['profile']>>} */
  const profiles = new Map()
  return (/** @type {string} */ user) => {
    if (!profiles.has(user)) {
      const profile = roost.profile(user)
      profiles.set(user, profile)
      profile.subscribe(() => queueMicrotask(redraw))
    }
    return profiles.get(user)?.value?.name ?? user
  }
}

/** Lists all orders that have a chat, including those that this agent has not joined. @param {Roost} roost */
async function showInbox(roost) {
  /** @type {Record<string, string>[]} */
  let orders = []
  const nameOf = names(roost, draw)
  let shown = ''

  function draw() {
    const links = orders.map(({ order, customer, status }) => ({
      href: `?${new URLSearchParams({ ...Object.fromEntries(query), order })}`,
      textContent: `Order ${order}: ${nameOf(customer)} (${status})`,
    }))
    // Replacing the links would take the focus from them.
    if (shown === JSON.stringify(links)) return
    shown = JSON.stringify(links)
    part('orders').replaceChildren(...links.map((link) => element('li', {}, element('a', link))))
  }

  async function refresh() {
    orders = await call('inbox')
    draw()
  }

  await refresh()
  part('inbox').hidden = false
  roost.on('conversation', () => refresh().catch(showError))
  setInterval(() => refresh().catch(showError), 5_000)
}

/** An order's card, with a button for the agent or the customer. @param {Roost} roost @param {import('roost-im').Message} message */
function orderCard(roost, { conversation, content_type, system, data }) {
  // Any member can set a content type, but only the server sends system messages.
  if (!system || content_type !== 'application/x-order' || !data) return undefined
  const ship = () => call('ship').catch(showError)
  const track = () => roost.send({ conversation, body: `Where is order ${data.order}?` }).catch(showError)
  const isShipped = data.status === 'shipped'
  const card = element(
    'div',
    { className: 'order' },
    element('b', {}, `Order ${data.order}`),
    element('span', {}, isShipped ? 'Shipped' : 'Being packed'),
  )
  if (!isAgent) card.append(element('button', { onclick: track }, 'Track this order'))
  else if (!isShipped) card.append(element('button', { onclick: ship }, 'Mark as shipped'))
  return card
}

/** @param {Roost} roost */
async function showChat(roost) {
  const chat = document.createElement('roost-chat')
  chat.client = roost
  chat.classList.toggle('customer', !isAgent)
  chat.conversation = (await call('chat')).conversation
  chat.renderMessage = (message) => orderCard(roost, message)
  chat.beforeSend = ({ body }) => {
    if (/\b(\d{4}[ -]?){3}\d{4}\b/.test(body)) throw new Error('please do not send card numbers.')
  }
  part('chat').append(chat)
}

async function start() {
  const { nodes, user } = await call('session')
  const roost = new Roost({ nodes, user, token: async () => (await call('token')).token })
  // The desk's server has just reached a node, and a browser does not say why its own socket was refused.
  const hint = `Cannot connect. Is ${location.origin} in the node's --allowed-origins?`
  const stop = roost.status.subscribe(({ state, error }) => {
    if (error?.code === 'lost') showError({ message: hint })
    if (state !== 'online') return
    if (part('problem').textContent === hint) showError({ message: '' })
    stop()
  })
  if (isAgent) await showInbox(roost)
  if (!isAgent || query.get('order')) await showChat(roost)
}

if (query.has('name')) start().catch(showError)
else part('sign-in').hidden = false
