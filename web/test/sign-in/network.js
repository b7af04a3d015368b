// The network between a browser and the nodes: an HTTP proxy that a test can cut, or make slow.
//
//   const network = await startNetwork(test)
//   const page = await visit(browser, url, network.options)
//   network.cut()
//
// Playwright's interception cannot replace it: that misses some of the requests that a page makes while it unloads.

import { once } from 'node:events'
import { createServer, request } from 'node:http'
import { connect } from 'node:net'
import { pipeline } from 'node:stream'
import { setTimeout as delay } from 'node:timers/promises'

/** @typedef {import('node:stream').Duplex} Duplex */
/** @typedef {{ round_trip_ms: number, kbit_per_s: number }} Link */

const HOST = '127.0.0.1'
const PACKET_BYTES = 1_400

/**
 * @param {import('node:test').TestContext} test
 * @param {Link} [link] slows down tunnels, which carry HTTPS and WebSockets
 */
export async function startNetwork(test, link) {
  let isCut = false
  /** @type {Set<Duplex>} */
  const tunnels = new Set()
  const [up, down] = [direction(link), direction(link)]

  const server = createServer((incoming, response) => {
    const { method, headers, url = '' } = incoming
    const { hostname, pathname } = new URL(url)
    if (hostname !== HOST || (isCut && pathname.startsWith('/v1/'))) return response.destroy()
    const outgoing = request(url, { method, headers, agent: false }, (answer) =>
      pipeline(answer, response.writeHead(answer.statusCode ?? 502, answer.headers), () => {}),
    )
    incoming.pipe(outgoing).on('error', () => response.destroy())
  })
  // A browser would show an idle connection that closes under a request as a failure.
  server.keepAliveTimeout = 0
  server.on('connect', async ({ url = '' }, browser) => {
    const [host, port] = url.split(':')
    tunnels.add(browser.on('error', () => {}).on('close', () => tunnels.delete(browser)))
    // TCP's handshake.
    if (link) await delay(link.round_trip_ms)
    if (host !== HOST || isCut || browser.destroyed) return browser.destroy()
    const node = connect({ host, port: Number(port), noDelay: true }).on('error', () => browser.destroy())
    browser.on('close', () => node.destroy()).write('HTTP/1.1 200 OK\r\n\r\n')
    up(browser, node)
    down(node, browser)
  })
  await once(server.listen(0, HOST), 'listening')

  function cut() {
    isCut = true
    for (const tunnel of tunnels) tunnel.destroy()
  }
  test.after(() => {
    cut()
    server.close().closeAllConnections()
  })

  const { port } = /** @type {import('node:net').AddressInfo} */ (server.address())
  return {
    /** For a browser context. The page's files still pass a cut network, in place of a service worker's copy. */
    options: { proxy: { server: `http://${HOST}:${port}` }, serviceWorkers: /** @type {const} */ ('block') },
    /** Ends the WebSockets, and refuses new ones and all API calls. */
    cut,
    /** @param {import('playwright-core').Page} page is told that the network is back */
    async mend(page) {
      isCut = false
      await page.evaluate('dispatchEvent(new Event("online"))')
    },
  }
}

/**
 * One direction of a link, whose connections take turns to send a packet.
 * @param {Link} [link] @returns {(from: Duplex, to: Duplex) => void} adds a connection
 */
function direction(link) {
  if (!link) return (from, to) => void from.pipe(to)
  const oneWay_ms = link.round_trip_ms / 2
  let freeAt_ms = 0
  return async (from, to) => {
    /** @type {Promise<unknown>} */
    let delivered = Promise.resolve()
    try {
      for await (const chunk of from.iterator({ destroyOnReturn: false }))
        for (let at = 0; at < chunk.length; at += PACKET_BYTES) {
          const packet = chunk.subarray(at, at + PACKET_BYTES)
          // Within a transfer, a timer's lateness must not count as idle time.
          const start_ms = at ? freeAt_ms : Math.max(freeAt_ms, performance.now())
          freeAt_ms = start_ms + (packet.length * 8) / link.kbit_per_s
          await delay(Math.max(0, freeAt_ms - performance.now()))
          delivered = Promise.all([delivered, delay(oneWay_ms)]).then(() => to.write(packet))
        }
    } catch {
      // The connection was reset.
    }
    await delivered
    to.end()
  }
}
