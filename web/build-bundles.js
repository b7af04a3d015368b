// Builds each page's script and style sheet into `bundle/`, and writes their hashes into the page's `index.html`.
// All are committed, so that building Roost needs only Rust. With `--check` it fails if any is stale.
//
// A node serves `bundle/team.js` as `web/bundle/team.HASH.js`: see `src/edge/src/pages/files.rs`.

import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { build, COMMON, compactStyles, NOTICE, writeOrCheck } from '../sdk/js/bundling.js'

process.chdir(import.meta.dirname)

/** Each page's directory, and the most bytes that its two files may have with gzip. 32,000 take a second at 256 kbit/s. */
const MAX_BYTES = { team: 175_000, console: 145_000, demo: 170_000, api: 35_000 }

/**
 * The pages name the SDK's modules by their addresses on a node. The Markdown parser stays there, and is loaded on demand.
 * @type {import('../sdk/js/bundling.js').Plugin}
 */
const sdk = {
  name: 'sdk',
  setup({ onResolve, resolve }) {
    const [prefix, resolveDir] = ['../../sdk/', join(import.meta.dirname, '../sdk/js/src')]
    onResolve({ filter: /^\.\.\/\.\.\/sdk\// }, ({ path, kind }) =>
      resolve(path.replace(prefix, './'), { kind, resolveDir }),
    )
    onResolve({ filter: /^\.\.\/vendor\// }, ({ path }) => ({
      path: path.replace('../', prefix),
      external: true,
    }))
  },
}

/** The same as the node's `hash_of`. @param {string} text */
const hashOf = (text) => createHash('sha256').update(text).digest().toString('base64url', 0, 15)

for (const [page, maxBytes] of Object.entries(MAX_BYTES)) {
  let html = readFileSync(`${page}/index.html`, 'utf8')
  let bytes = 0
  for (const extension of ['js', 'css']) {
    const { outputFiles } = await build({
      ...COMMON,
      absWorkingDir: import.meta.dirname,
      entryPoints: [`${page}/main.${extension}`],
      plugins: [sdk, compactStyles],
      // A `tsconfig.json` would apply to a module or not, depending on which of its imports is resolved first.
      tsconfigRaw: {},
    })
    const text = `/* ${NOTICE} */\n${outputFiles[0].text}`
    writeOrCheck(`bundle/${page}.${extension}`, text)
    // Of all files, a first visit on a slow link waits longest for this one.
    if (page === 'team' && extension === 'js') writeOrCheck('bundle/team.js.br', text)
    const address = new RegExp(`"web/bundle/${page}\\.[\\w-]+\\.${extension}"`)
    html = html.replace(address, `"web/bundle/${page}.${hashOf(text)}.${extension}"`)
    bytes += gzipSync(text).length
  }
  writeOrCheck(`${page}/index.html`, html)
  if (bytes > maxBytes) throw new Error(`${page} has ${bytes} bytes with gzip, and may have ${maxBytes}`)
}
