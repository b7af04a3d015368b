// The marketplace's server. It stores nothing: Roost has the chats and the offers.

import { execFile } from 'node:child_process'
import { readFile } from 'node:fs/promises'
import { createServer } from 'node:http'
import { promisify } from 'node:util'
import { Backend, RoostError } from 'roost-im/backend'
import { listingOf } from './listings.js'

const { ROOST_NODES = '127.0.0.1:7070', ROOST_BACKEND_TOKEN = '', PORT = '3000' } = process.env
const nodes = ROOST_NODES.split(',')
const backend = new Backend({ nodes, token: ROOST_BACKEND_TOKEN })

const OFFER = 'application/x-offer'
/** Who may give an open offer each status. @type {Record<string, string>} */
const ANSWERS = { accepted: 'seller', declined: 'seller', withdrawn: 'buyer' }

/**
 * Who makes this request. The example believes a cookie: a real marketplace checks its own session here.
 * @param {string} [cookies]
 */
function userOf(cookies = '') {
  const user = /(?:^|; )market-user=([a-z]{1,20})(?:;|$)/.exec(cookies)?.[1]
  if (!user) throw new RoostError('unauthorized', 'Sign in first.')
  return user
}

/** @param {unknown} isAllowed */
function permit(isAllowed) {
  if (!isAllowed) throw new RoostError('forbidden', 'You may not do that.')
}

/** @param {string} conversation */
async function dealOf(conversation) {
  const { data } = await backend.conversation(conversation)
  if (!listingOf(data?.listing)) throw new RoostError('not_found', 'This chat is not about a listing.')
  return /** @type {Record<string, string>} */ (data)
}

/**
 * A name in `data` outlasts its user's deletion, and a later user may have it. Membership does not.
 * @param {string} user @param {string} conversation
 */
async function isMember(user, conversation) {
  const { items } = await backend.members(conversation)
  return items.some((member) => member.user === user)
}

/** The page's calls, each a `POST /api/NAME`. @type {Record<string, (user: string, query: Record<string, string>) => Promise<object>>} */
const calls = {
  async session(user) {
    await backend.act(user, 'set_profile', { name: user[0].toUpperCase() + user.slice(1) })
    return { nodes, user }
  },

  token: (user) => backend.createToken(user),

  /** Finds or creates the chat of this buyer about a listing. */
  async chat(buyer, query) {
    const listing = listingOf(query.listing)
    if (!listing) throw new RoostError('not_found', 'There is no such listing.')
    const { id, title, seller } = listing
    permit(buyer !== seller)
    const conversation = await backend.createConversation([buyer, seller], {
      kind: 'direct',
      key: `listing-${id}-${buyer}`,
      name: title,
      data: { listing: id, buyer, seller },
      labels: { [buyer]: 'buying', [seller]: 'selling' },
      terms: { edit: 'backend', recall: 'backend', clear: 'backend' },
    })
    return { conversation }
  },

  async offer(user, { conversation = '', price = '', client_id }) {
    const { buyer, seller } = await dealOf(conversation)
    permit(user === buyer && (await isMember(user, conversation)))
    if (!/^[1-9]\d{0,5}$/.test(price)) throw new RoostError('bad_request', 'A price is a whole number.')
    // The sender is a member, so this fails with `blocked` if the seller has blocked them.
    return backend.sendSystem(conversation, `Offer: $${price}`, {
      sender: buyer,
      notify: true,
      content_type: OFFER,
      data: { price, buyer, seller, status: 'open' },
      client_id,
    })
  },

  /** Accepts, declines or withdraws an offer. */
  async answer(user, { conversation = '', seq, status = '' }) {
    const deal = await dealOf(conversation)
    permit(user === deal[ANSWERS[status]] && (await isMember(user, conversation)))
    const [offer] = (await backend.history(conversation, { before: Number(seq) + 1, limit: 1 })).items
    if (offer?.seq !== Number(seq) || !offer.system || offer.content_type !== OFFER)
      throw new RoostError('not_found', 'There is no such offer.')
    const answered = new RoostError('already_exists', 'This offer has already been answered.')
    if (offer.data?.status !== 'open') throw answered
    // Of two answers that read the same version, only the first is stored.
    await backend
      .editMessage(conversation, offer.seq, {
        body: `Offer ${status}: $${offer.data.price}`,
        data: { ...offer.data, status },
        version: offer.version ?? 0,
      })
      .catch((error) => Promise.reject(error.code === 'already_exists' ? answered : error))
    return {}
  },

  /** For support staff: a user's chats, by newest activity. */
  async chats(user, { of = '' }) {
    permit(user === 'support')
    return (await backend.conversations(of, { newest_first: true })).items
  },

  /** For support staff: a token that reads one chat. A real server signs it with its own key. */
  async inspect(user, { conversation = '' }) {
    permit(user === 'support')
    await dealOf(conversation)
    const command = ['token', user, '--backend', `--conversation=${conversation}`, '--ttl=10m']
    const { stdout } = await promisify(execFile)('roost', command)
    return { token: stdout.trim().split('\n').at(-1) }
  },
}

/** The page's files, and the installed SDK's bundle with its Markdown parser. @param {string} path */
function fileAt(path) {
  const sdk = import.meta.resolve('roost-im')
  if (path === '/roost-im/elements.js') return new URL('../bundle/elements.js', sdk)
  if (path === '/roost-im/vendor/markdown-it.js') return new URL('vendor/markdown-it.js', sdk)
  if (['/', '/page.js', '/cards.js', '/listings.js'].includes(path))
    return new URL(path.slice(1) || 'index.html', import.meta.url)
  throw new RoostError('not_found', 'There is no such page.')
}

/** @type {Record<string, number>} */
const STATUS = {
  bad_request: 400,
  unauthorized: 401,
  forbidden: 403,
  blocked: 403,
  not_found: 404,
  already_exists: 409,
}

const server = createServer(async ({ method, url = '', headers }, response) => {
  try {
    const { pathname, searchParams } = new URL(url, 'http://market')
    const name = pathname.replace('/api/', '')
    if (method === 'POST' && Object.hasOwn(calls, name)) {
      const result = await calls[name](userOf(headers.cookie), Object.fromEntries(searchParams))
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
server.listen(Number(PORT), '127.0.0.1', () => console.log(`http://127.0.0.1:${PORT}`))
