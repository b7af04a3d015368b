// Opens the chat's WebSocket while a sign-in is still in progress, since its handshake takes three round trips and needs
// no token.

import { ownUrl } from '../shared/address.js'

const ADDRESS = new URL(ownUrl('/v1/ws').replace('http', 'ws')).href
/** How long an open socket waits for a client. A node waits ten seconds for its first request. */
const UNUSED_MS = 7_000

/** @type {WebSocket | undefined} */
let early

const isUsable = () => early !== undefined && early.readyState <= WebSocket.OPEN

/** Call it when a client is likely to connect within seconds. */
export function openEarlySocket() {
  if (isUsable()) return
  const socket = new WebSocket(ADDRESS, 'roost.v1.json')
  socket.onopen = () => setTimeout(() => socket === early && socket.close(), UNUSED_MS)
  early = socket
}

/** For a client's option `WebSocket`: it gets the early socket if there is one, and otherwise a new one. */
export const Socket = new Proxy(WebSocket, {
  construct(_, [url, protocol]) {
    const socket = url === ADDRESS && isUsable() && early
    if (!socket) return new WebSocket(url, protocol)
    early = undefined
    if (socket.readyState === WebSocket.OPEN) queueMicrotask(() => socket.dispatchEvent(new Event('open')))
    return socket
  },
})
