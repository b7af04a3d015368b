// A real browser for the tests, with pages that have the SDK.

import { existsSync, readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { connect } from 'node:net'
import { chromium } from 'playwright-core'

const CHROMIUM = process.env.CHROMIUM ?? '/usr/bin/chromium'
if (!existsSync(CHROMIUM))
  throw new Error(`there is no ${CHROMIUM}: install Debian's package chromium, or set CHROMIUM`)

/** A name that is no secure context, as an address in a local network. */
export const PLAIN = 'chat.test'

/** Chromium warns whenever a client closes while it is connecting, which no page can prevent. */
const ABANDONED_SOCKET = /WebSocket is closed before the connection is established/

/** Whether a console message is an error or a warning about the page. @param {import('playwright-core').ConsoleMessage} message */
export const isComplaint = (message) =>
  /error|warning/.test(message.type()) && !ABANDONED_SOCKET.test(message.text())

export const launch = () =>
  chromium.launch({
    executablePath: CHROMIUM,
    args: [
      '--no-sandbox',
      '--use-fake-device-for-media-stream',
      `--host-resolver-rules=MAP ${PLAIN} 127.0.0.1`,
    ],
  })

/**
 * Serves the SDK's modules as a node does, and an empty page; with what a test has besides.
 * @param {number} port
 * @param {Record<string, string>} [pages] by path
 * @param {string} [node] takes the WebSockets that come here, as behind a reverse proxy
 */
export async function serve(port, pages = {}, node = '') {
  const server = createServer((request, response) => {
    const [url] = (request.url ?? '').split('?')
    const [, name] = /^\/src\/([\w-]+\.js)$/.exec(url) ?? []
    response.setHeader('Content-Type', url.endsWith('.js') ? 'text/javascript' : 'text/html')
    if (name) response.end(readFileSync(new URL(`../src/${name}`, import.meta.url)))
    else response.end(pages[url] ?? '<!doctype html><meta charset="utf-8"><title>Roost</title>')
  })
  server.on('upgrade', ({ url, rawHeaders }, near, head) => {
    const headers = rawHeaders.map((word, index) => word + (index % 2 ? '\r\n' : ': ')).join('')
    const far = connect(Number(node.split(':')[1]), '127.0.0.1')
    for (const socket of [near, far]) socket.on('error', () => {})
    far.write(`GET ${url} HTTP/1.1\r\n${headers}\r\n`)
    far.write(head)
    near.pipe(far).pipe(near)
  })
  await new Promise((resolve) => server.listen(port, '127.0.0.1', () => resolve(undefined)))
  return server
}
