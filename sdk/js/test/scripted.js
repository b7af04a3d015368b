// A node that says what a test has it say: for what real ones say once in a year, or not yet.

import { Roost } from '../src/index.js'
import { until } from './cluster.js'

/** A token as far as a client looks at it. @param {string} user */
export const token = (user) =>
  `e30.${Buffer.from(JSON.stringify({ sub: user, exp: Date.now() / 1000 + 3_600 })).toString('base64url')}.c2ln`

const CONNECTED = { node: 1, head: 1, tail: 0, cursor: 0, resumed: true, applied: 1, mark: 'm' }

/** @param {{ after?: number, max_backlog?: number }} request @param {object} said */
function connected({ after = Infinity, max_backlog = Infinity }, said) {
  const ok = { ...CONNECTED, server_time_ms: Date.now(), ...said }
  return ok.tail - after > max_backlog ? { ...ok, limits: { window: 0 } } : ok
}

export class ScriptedNode {
  /** What clients asked, in order. @type {{ operation: string, fields: any }[]} */
  asked = []
  /** @type {any} the newest connection */
  socket

  /** @param {Record<string, (fields: any) => object>} answers to each operation; an object with a `code` is an error */
  constructor(answers) {
    /** @type {Record<string, (fields: any) => object>} */
    this.answers = {
      connect: () => ({}),
      profiles: () => ({}),
      conversations: () => ({ conversations: [], more: false }),
      ...answers,
    }
    const node = this
    this.WebSocket = /** @type {any} */ (
      class {
        readyState = 0
        bufferedAmount = 0
        /** @type {any} */ onopen
        /** @type {any} */ onmessage
        /** @type {any} */ onclose

        constructor() {
          node.socket = this
          setTimeout(() => {
            this.readyState = 1
            this.onopen?.()
          })
        }

        /** @param {string} text */
        send(text) {
          const { id, ...request } = JSON.parse(text)
          const [operation, fields] = Object.entries(request)[0]
          node.asked.push({ operation, fields })
          const said = node.answers[operation]?.(fields)
          if (!said) return
          const ok = operation === 'connect' ? connected(fields, said) : said
          setTimeout(() => this.hear('code' in said ? { id, error: said } : { id, ok }))
        }

        /** @param {object} envelope */
        hear(envelope) {
          this.onmessage?.({ data: JSON.stringify(envelope) })
        }

        close() {
          this.readyState = 3
        }
      }
    )
  }

  /** @param {object[]} items */
  push(...items) {
    this.socket.hear({ items: { items, tail: 0, applied: 2, mark: 'm' } })
  }

  /** How often something was asked. @param {string} operation */
  count(operation) {
    return this.asked.filter((request) => request.operation === operation).length
  }

  /** @param {Partial<import('../src/roost.js').Options>} [options] */
  client(options) {
    return new Roost({ nodes: ['node'], token: token('alice'), WebSocket: this.WebSocket, ...options })
  }
}

/** @param {number} seq @param {string} body @param {object} [more] */
export const message = (seq, body, more) => ({
  seq,
  sender: 'bob',
  at_ms: Date.now(),
  body,
  client_id: `c${seq}`,
  ...more,
})

/** @param {{ seq: number }[]} messages of the one conversation, with bob */
export const withBob = (messages, more = {}) => {
  const last = messages[messages.length - 1]
  const row = {
    id: 'd-bob',
    kind: 'direct',
    name: null,
    with: 'bob',
    member_count: 2,
    role: 'member',
    tail: 9,
    read: 0,
    unread: messages.length,
    last,
    ...more,
  }
  return {
    conversations: () => ({ conversations: [row], more: false }),
    conversation: () => ({ conversation: row }),
    history: (/** @type {{ before?: number }} */ { before = Infinity }) => ({
      messages: messages.filter(({ seq }) => seq < before),
      more: false,
    }),
    members: () => ({ members: [], more: false }),
  }
}

/** @param {import('../src/index.js').Roost} roost */
export const online = (roost) => until('a connection', () => roost.status.value.state === 'online')
/** @param {import('../src/index.js').Roost} roost */
export const bodies = (roost) => roost.history({ to: 'bob' }).value.map(({ body }) => body)

/** A message of bob's as an item of the queue. @param {number} seq @param {string} body @param {object} [more] */
export const item = (seq, body, more) => ({
  seq,
  kind: 'message',
  conversation: 'd-bob',
  message: message(seq, body, more),
})
