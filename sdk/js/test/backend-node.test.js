// The backend client's two HTTP transports, `node:http` and `fetch`, against a server that misbehaves.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { json } from 'node:stream/consumers'
import { test } from 'node:test'
import { gzipSync } from 'node:zlib'
import { Transport } from '../src/backend-http.js'
import { token } from './scripted.js'

/** @typedef {import('node:http').RequestListener} Listener */

/**
 * A transport whose requests get these responses in turn. The last one repeats.
 * @param {import('node:test').TestContext} test @param {object} options @param {Listener[]} responses
 */
async function served(test, options, ...responses) {
  const seen = { connections: 0, requests: 0 }
  const server = createServer((request, response) =>
    responses[Math.min(seen.requests++, responses.length - 1)](request, response),
  )
  server.on('connection', () => seen.connections++)
  await once(server.listen(0, '127.0.0.1'), 'listening')
  test.after(() => server.close().closeAllConnections())
  const nodes = `127.0.0.1:${Object(server.address()).port}`
  return { seen, server, http: new Transport({ nodes, token: token('shop'), ...options }) }
}

/** @type {Listener} */
const echo = async (request, response) => response.end(JSON.stringify(await json(request)))
/** @param {Buffer} body @param {number} [status] @returns {Listener} */
const gzip =
  (body, status = 200) =>
  (request, response) => {
    assert.match(request.headers['accept-encoding'] ?? '', /gzip/)
    response.writeHead(status, { 'content-encoding': 'gzip' }).end(body)
  }
/** @type {Listener} */
const stall = (_, response) => response.write('{')
/** @type {Listener} */
const cut = (request, response) => response.write('{', () => request.socket.destroy())

test('calls share one connection, and do not use `fetch`', async (test) => {
  const { http, seen } = await served(test, {}, (request, response) => {
    assert.equal(request.headers['sec-fetch-mode'], undefined)
    echo(request, response)
  })
  for (const method of ['POST', 'DELETE', 'PUT'])
    assert.deepEqual(await http.call(method, '/', { body: { text: 'ü 🚀' } }), { text: 'ü 🚀' })
  assert.equal(seen.connections, 1)
})

test('a global `fetch` that the application has replaced gets the calls', async (test) => {
  const { http, seen } = await served(test, {}, echo)
  test.mock.method(globalThis, 'fetch', async () => Response.json({ mocked: true }))
  assert.deepEqual([await http.call('GET', '/'), seen.requests], [{ mocked: true }, 0])
})

for (const [name, options] of Object.entries({ 'node:http': {}, fetch: { fetch } })) {
  test(`${name}: compressed responses and errors are read, up to the limit`, async (test) => {
    const { http } = await served(
      test,
      options,
      gzip(gzipSync('{"n":1}')),
      gzip(gzipSync('{"error":{"code":"blocked"}}'), 403),
      gzip(gzipSync(Buffer.alloc(17 << 20))),
    )
    assert.deepEqual(await http.call('GET', '/'), { n: 1 })
    await assert.rejects(http.call('GET', '/'), { code: 'blocked', status: 403 })
    await assert.rejects(http.call('GET', '/'), { code: 'too_large' })
  })

  test(`${name}: a call is repeated after a broken response and a 503`, async (test) => {
    const { http, seen } = await served(
      test,
      options,
      (request) => request.socket.destroy(),
      cut,
      gzip(Buffer.from('not gzip')),
      (_, response) => response.writeHead(503).end(),
      echo,
    )
    assert.deepEqual([await http.call('POST', '/', { body: { n: 1 } }), seen.requests], [{ n: 1 }, 5])
  })

  test(`${name}: a redirect is not followed, and \`Retry-After\` is read`, async (test) => {
    const { http } = await served(
      test,
      options,
      (_, response) => response.writeHead(307, { location: '/other' }).end(),
      (_, response) => response.writeHead(429, { 'retry-after': '3600' }).end(),
    )
    await assert.rejects(http.call('GET', '/'), { status: 307 })
    await assert.rejects(http.call('GET', '/'), { code: 'rate_limited', retry_after_ms: 3_600_000 })
  })

  for (const [when, respond] of Object.entries({ before: () => {}, after: stall }))
    test(`${name}: a signal, \`close\` and the timeout end a call ${when} the headers`, async (test) => {
      const { http, server } = await served(test, options, respond)
      const controller = new AbortController()
      for (const [end, error] of /** @type {const} */ ([
        [() => controller.abort(), { name: 'AbortError' }],
        [() => http.close(), { code: 'closed' }],
      ])) {
        const signal = controller.signal.aborted ? undefined : controller.signal
        const failed = assert.rejects(http.call('GET', '/', { signal }), error)
        const [, response] = await once(server, 'request')
        end()
        await Promise.all([failed, once(response, 'close')])
      }
      const impatient = await served(test, { ...options, timeout_ms: 100 }, respond)
      await assert.rejects(impatient.http.call('GET', '/'), { code: 'unreachable' })
    })
}
