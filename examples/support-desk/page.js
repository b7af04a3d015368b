// The desk's page, for customers and agents. Its URL says who is visiting, and about which order.

import { Roost } from 'roost-im'

const query = new URLSearchParams(location.search)
const isAgent = query.get('role') === 'agent'

const part = (/** @type {string} */ id) => /** @type {HTMLElement} */ (document.getElementById(id))

/** Strings become text, never markup. @param {string} tag @param {object} properties @param {(Node | string)[]} children */
function element(tag, properties, ...children) {
  const node = Object.assign(document.createElement(tag), properties)
  node.append(...children)
  return node
}

/** @param {Error} error */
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

/** @param {Roost} roost */
async function showChat(roost) {
  const { conversation } = await call('chat')
  const history = roost.history({ conversation })
  const nameOf = names(roost, draw)

  function draw() {
    // The body of a streaming message grows by itself.
    const lines = history.value.map(({ sender, body = '', system, streaming, interrupted, error_message }) =>
      element(
        'p',
        { className: system ? 'system' : '', ariaBusy: String(Boolean(streaming)) },
        element('b', {}, nameOf(sender)),
        `: ${body}`,
        interrupted ? ' (interrupted)' : '',
        error_message ? ` (not sent: ${error_message})` : '',
      ),
    )
    part('earlier').hidden = !history.more
    part('messages').replaceChildren(...lines)
  }

  history.subscribe(draw)
  part('title').textContent = `Order ${query.get('order')}`
  part('earlier').onclick = () => history.older().catch(showError)
  part('ship').hidden = !isAgent
  part('ship').onclick = () => call('ship').catch(showError)
  part('composer').onsubmit = (event) => {
    event.preventDefault()
    const text = /** @type {HTMLInputElement} */ (part('text'))
    roost.send({ conversation, body: text.value }).catch(showError)
    text.value = ''
  }
  part('chat').hidden = false
}

async function start() {
  const { nodes, user } = await call('session')
  const roost = new Roost({ nodes, user, token: async () => (await call('token')).token })
  if (isAgent) await showInbox(roost)
  if (!isAgent || query.get('order')) await showChat(roost)
}

if (query.has('name')) start().catch(showError)
else part('sign-in').hidden = false
