// Reserves a block of 100 ports for this program, as tests/launcher.py does: by listening on one of them.

import { once } from 'node:events'
import { createServer } from 'node:net'

/** Below the ephemeral port range, since a killed node must get its ports back. */
const [FIRST, END] = [30_000, 32_700]
const SIZE = 100
/** The offset of the port that reserves a block. */
const RESERVATION = 29

/** Listens on a port. Resolves with `undefined` if the port is in use. @param {number} port */
function listen(port) {
  const server = createServer().listen(port, '127.0.0.1')
  return once(server, 'listening').then(
    () => server,
    () => undefined,
  )
}

/** @param {number} port */
async function isFree(port) {
  const server = await listen(port)
  if (server) await once(server.close(), 'close')
  return Boolean(server)
}

async function reserve() {
  const offsets = [...Array(SIZE).keys()].filter((offset) => offset !== RESERVATION)
  for (let first = FIRST; first < END; first += SIZE) {
    const reservation = (await listen(first + RESERVATION))?.unref()
    if (!reservation) continue
    const free = await Promise.all(offsets.map((offset) => isFree(first + offset)))
    if (free.every(Boolean)) return first
    reservation.close()
  }
  throw new Error(`no free block of ports from ${FIRST}`)
}

const block = await reserve()
let taken = 0

/** The client ports of `roost dev`, each followed by a peer port. */
export const DEV_PORTS = [block, block + 10, block + 20]

/** The next port of the block, which no other program has. They repeat after 70. */
export const freePort = () => block + RESERVATION + 1 + (taken++ % (SIZE - RESERVATION - 1))
