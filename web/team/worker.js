// The chat page's service worker: it shows notifications, and opens the page from a stored copy without asking a node.
//
// The page asks for an update once it has connected, and the next visit uses that. A bundle's address has its hash, and
// the page is stored after its files, so a copy is always whole and of one version.

/** @type {any} the DOM's types and a worker's cannot be loaded together */
const worker = self

worker.importScripts('../../sdk/push-worker.js', 'worker-renewal.js')

/** Such as `/team/` behind a proxy, and otherwise `/`. */
const ROOT = new URL('../..', location.href).pathname
const PAGE = `${ROOT}chat`
/** The elements load this when they need it. It works with any version. */
const PARSER = `${ROOT}sdk/vendor/markdown-it.js`
const COPY = `roost-chat${ROOT}`
/** After this time, a copy is updated although its page has not asked: an outdated one may be unable to connect. */
const UPDATE_AFTER_MS = 10_000

/** @param {string} path */
const stored = (path) => caches.match(path, { cacheName: COPY, ignoreVary: true }).catch(() => undefined)

/** @param {Cache} copy @param {string} path */
async function storeFile(copy, path) {
  const response = await fetch(path, { redirect: 'error' })
  // A node of another version sends its own bundle, and forbids storing it.
  if (!response.ok || response.headers.get('cache-control')?.includes('no-store'))
    throw new Error(`${path} cannot be stored`)
  await copy.put(path, response)
}

/** The copy would hide a proxy's own sign-in for ever. @param {Cache} copy */
async function giveWay(copy) {
  if (!(await copy.delete(PAGE, { ignoreVary: true }))) return
  for (const page of await worker.clients.matchAll()) page.postMessage({ type: 'roost-intercepted' })
}

async function storeCopy() {
  const copy = await caches.open(COPY)
  const page = await fetch(PAGE, { cache: 'no-cache', redirect: 'manual' })
  if (!page.ok && page.type !== 'opaqueredirect' && ![401, 403].includes(page.status)) return
  const html = await page.clone().text()
  if (!html.includes('"web/bundle/')) return giveWay(copy)
  const paths = [...html.matchAll(/"(web\/[^"]+)"/g)].map(([, path]) => ROOT + path).concat(PARSER)
  if (html !== (await (await stored(PAGE))?.text())) await Promise.all(paths.map((it) => storeFile(copy, it)))
  // Also if it is unchanged: its Content-Security-Policy changes with the cluster's nodes.
  await copy.put(PAGE, page)
  for (const old of await copy.keys())
    if (![PAGE, ...paths].includes(new URL(old.url).pathname)) await copy.delete(old)
  // Version 0.1.5 named each copy by its time.
  for (const name of await caches.keys())
    if (name !== COPY && name.replace(/-\d+$/, '/') === COPY) await caches.delete(name)
}

/** The latest update. One runs at a time, and the next repeats a failure. */
let storing = Promise.resolve()
const update = () => (storing = storing.then(storeCopy).catch(() => {}))

async function updateUnlessAsked() {
  const before = storing
  await new Promise((resolve) => setTimeout(resolve, UPDATE_AFTER_MS))
  if (storing === before) await update()
}

worker.addEventListener('message', (/** @type {any} */ event) => {
  if (event.data === 'store') event.waitUntil(update())
})

worker.addEventListener('fetch', (/** @type {any} */ event) => {
  const { request } = event
  const { origin, pathname } = new URL(request.url)
  if (origin !== location.origin || request.method !== 'GET') return
  if (pathname === PAGE) event.waitUntil(updateUnlessAsked())
  if (pathname === PAGE || pathname === PARSER || pathname.startsWith(`${ROOT}web/`))
    event.respondWith(stored(pathname).then((response) => response ?? fetch(request)))
})
