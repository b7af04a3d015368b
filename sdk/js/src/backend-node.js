// The backend client's requests over `node:http`, which takes a fraction of the CPU time of Node.js's `fetch`.
// The global agents keep connections alive, and follow `NODE_USE_ENV_PROXY` as `fetch` does.

/** @typedef {import('./backend-http.js').Reply} Reply */

/** Other runtimes emulate `node:http` on top of their own `fetch`, if at all. */
const IS_NODE = Boolean(globalThis.navigator?.userAgent?.startsWith('Node.js'))
const ORIGINAL = globalThis.fetch

/** @typedef {import('./backend-http.js').Send<string, Reply>} SendText */

/** Uses `node:http`, unless this is another runtime, or the application has replaced the global `fetch`. @type {SendText} */
export const sendText = (url, request) =>
  IS_NODE && globalThis.fetch === ORIGINAL ? overNode(url, request) : globalThis.fetch(url, request)

/** @type {SendText} */
const overNode = (url, { method, headers, body, signal }) =>
  new Promise((resolve, reject) => {
    signal.throwIfAborted()
    const { protocol, hostname, port, pathname, search } = new URL(url)
    const http = process.getBuiltinModule(protocol === 'https:' ? 'node:https' : 'node:http')
    /** @type {import('node:http').OutgoingHttpHeaders} */
    const all = { 'accept-encoding': 'gzip', 'user-agent': 'node', ...headers }
    // Node.js adds no length to a `DELETE`.
    if (typeof body === 'string') all['content-length'] = Buffer.byteLength(body)
    // Node.js copies the options several times, which takes longer for those that it derives from a URL.
    const options = {
      host: hostname.replace(/^\[|\]$/g, ''),
      port,
      path: pathname + search,
      method,
      headers: all,
    }
    const outgoing = http.request(options, (incoming) => resolve(replyOf(incoming)))
    // After a complete response, this leaves the connection open.
    signal.addEventListener('abort', () => outgoing.destroy())
    outgoing.on('error', reject).end(body)
  })

/** @param {import('node:http').IncomingMessage} incoming @returns {Reply} */
function replyOf(incoming) {
  const { statusCode: status = 0, headers } = incoming
  const chunks = (headers['content-encoding'] === 'gzip' ? gunzip(incoming) : incoming)[
    Symbol.asyncIterator
  ]()
  return {
    ok: status >= 200 && status < 300,
    status,
    headers: { get: (name) => headers[name]?.toString() ?? null },
    body: { getReader: () => ({ read: () => chunks.next() }) },
  }
}

/** An error of either stream reaches the reader of the result. @param {import('node:stream').Readable} compressed */
function gunzip(compressed) {
  const { pipeline } = process.getBuiltinModule('node:stream')
  return pipeline(compressed, process.getBuiltinModule('node:zlib').createGunzip(), () => {})
}
