// The desk's server. It stores nothing: Roost has the chats, the names and each order's status.

import { readFile } from 'node:fs/promises'
import { createServer } from 'node:http'
import { Backend, RoostError } from 'roost-im/backend'

const { ROOST_NODES = '127.0.0.1:7070', ROOST_BACKEND_TOKEN = '', PORT = '3000' } = process.env
const nodes = ROOST_NODES.split(',')
const backend = new Backend({ nodes, token: ROOST_BACKEND_TOKEN })

/** @typedef {{ user: string, name: string, isAgent: boolean }} Visitor */

/**
 * Who makes this request. The example believes the URL: a real desk checks its own login here.
 * @param {URLSearchParams} query
 * @returns {Visitor}
 */
function visitorOf(query) {
  const [name, isAgent] = [query.get('name')?.trim(), query.get('role') === 'agent']
  if (!name) throw new RoostError('bad_request', 'Enter your name.')
  return { user: `${isAgent ? 'agent' : 'customer'}-${name.toLowerCase()}`, name, isAgent }
}

/** @param {string} order */
function keyOf(order) {
  if (!/^\d{1,9}$/.test(order)) throw new RoostError('bad_request', 'An order is a number.')
  return `order-${order}`
}

/** @param {string} order */
async function chatOf(order) {
  const chat = await backend.findConversation(keyOf(order))
  if (!chat) throw new RoostError('not_found', 'This order has no chat.')
  return chat
}

/** @param {Visitor} visitor */
function requireAgent({ isAgent }) {
  if (!isAgent) throw new RoostError('forbidden', 'Only agents may do that.')
}

/** The page's calls, each a `POST /api/NAME`. @type {Record<string, (visitor: Visitor, order: string) => Promise<object>>} */
const calls = {
  async session({ user, name }) {
    await backend.act(user, 'set_profile', { name })
    return { nodes, user }
  },

  token: ({ user }) => backend.createToken(user),

  /** An agent joins an order's chat. A customer gets it, and creates it the first time. */
  async chat({ user, isAgent }, order) {
    if (!isAgent)
      await backend.createConversation(['assistant', user], {
        key: keyOf(order),
        name: `Order ${order}`,
        data: { order, customer: user, status: 'open' },
        terms: { add: 'admins', change: 'admins' },
      })
    const { id, data } = await chatOf(order)
    if (!isAgent && data.customer !== user) throw new RoostError('forbidden', 'This is not your order.')
    await backend.addMember(id, user)
    if (!data.card) {
      const card = { content_type: 'application/x-order', data: { order, status: data.status } }
      // Its body is for lists, notifications and clients that do not draw cards.
      const { seq } = await backend.sendSystem(id, `Order ${order}`, {
        ...card,
        sender: 'shop',
        client_id: `card-${id}`,
      })
      await backend.changeConversation(id, { data: { ...data, card: String(seq) } })
    }
    return { conversation: id }
  },

  async inbox(visitor) {
    requireAgent(visitor)
    const orders = []
    for await (const { data } of backend.allConversations({ key_prefix: 'order-' })) orders.push(data)
    return orders
  },

  async ship(visitor, order) {
    requireAgent(visitor)
    const { id, data } = await chatOf(order)
    if (data.status === 'shipped') return {}
    // With this client ID, two agents who ship at the same time cause one message.
    const options = { sender: 'shop', notify: true, client_id: `shipped-${id}` }
    await backend.sendSystem(id, `Order ${order} has shipped.`, options)
    await backend.editMessage(id, Number(data.card), { data: { order, status: 'shipped' } })
    return backend.changeConversation(id, { data: { ...data, status: 'shipped' } })
  },
}

/** The page's files, and the installed SDK's bundle with its Markdown parser. @param {string} path */
function fileAt(path) {
  const sdk = import.meta.resolve('roost-im')
  if (path === '/roost-im/elements.js') return new URL('../bundle/elements.js', sdk)
  if (path === '/roost-im/vendor/markdown-it.js') return new URL('vendor/markdown-it.js', sdk)
  if (path === '/' || path === '/page.js') return new URL(path.slice(1) || 'index.html', import.meta.url)
  throw new RoostError('not_found', 'There is no such page.')
}

/** @type {Record<string, number>} */
const STATUS = { bad_request: 400, too_large: 400, forbidden: 403, not_found: 404, ENOENT: 404 }

const server = createServer(async ({ method, url = '' }, response) => {
  try {
    const { pathname, searchParams } = new URL(url, 'http://desk')
    const name = pathname.replace('/api/', '')
    if (method === 'POST' && Object.hasOwn(calls, name)) {
      const result = await calls[name](visitorOf(searchParams), searchParams.get('order') ?? '')
      response.writeHead(200, { 'content-type': 'application/json' }).end(JSON.stringify(result))
    } else {
      const content = await readFile(fileAt(pathname))
      response
        .writeHead(200, { 'content-type': pathname === '/' ? 'text/html' : 'text/javascript' })
        .end(content)
    }
  } catch (error) {
    const status = STATUS[Object(error).code] ?? 500
    if (status === 500) console.error(error)
    response.writeHead(status, { 'content-type': 'text/plain' })
    response.end(error instanceof RoostError ? error.message : 'The request failed.')
  }
})

await backend.act('shop', 'set_profile', { name: 'The Shop' })
await backend.act('assistant', 'set_profile', { name: 'Assistant' })
server.listen(Number(PORT), '127.0.0.1', () => console.log(`http://127.0.0.1:${PORT}`))
