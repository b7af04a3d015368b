// Builds what nodes serve as `/sdk/elements.js`, and the copy of the Markdown parser that the elements load on demand.
// Both are committed, so that building Roost needs only Rust. With `--check` it fails if either is stale.

import { readdirSync, readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { gzipSync } from 'node:zlib'
import { build, COMMON, compactStyles, NOTICE, writeOrCheck } from './bundling.js'

process.chdir(fileURLToPath(new URL('.', import.meta.url)))

/** A package's name, version and licence, as a comment. @param {string} name */
function notice(name) {
  const folder = `node_modules/${name}`
  const { version } = JSON.parse(readFileSync(`${folder}/package.json`, 'utf8'))
  const licence = readdirSync(folder).find((file) => /^license/i.test(file))
  return `/*! ${name} ${version}\n\n${readFileSync(`${folder}/${licence}`, 'utf8').trim()}\n*/\n`
}

const parser = await build({
  ...COMMON,
  stdin: {
    contents:
      "export { default } from 'markdown-it'; export { default as cjk } from 'markdown-it-cjk-friendly'",
    resolveDir: '.',
  },
})
const packages = Object.keys(parser.metafile.inputs).flatMap(
  (path) => /node_modules\/([^/]+)/.exec(path)?.[1] ?? [],
)
writeOrCheck(
  'src/vendor/markdown-it.js',
  `// ${NOTICE}\n${parser.outputFiles[0].text}${[...new Set(packages)].sort().map(notice).join('')}`,
)

// The bundle is served at its entry module's path, so the parser's import path is relative to that module.
const elements = await build({
  ...COMMON,
  entryPoints: ['src/elements.js'],
  plugins: [compactStyles],
  outfile: 'src/bundle.js',
  external: ['./src/vendor/*'],
})
writeOrCheck('bundle/elements.js', `// ${NOTICE}\n${elements.outputFiles[0].text}`)
const { length } = gzipSync(readFileSync('bundle/elements.js'))
if (length > 145_000) throw new Error(`the bundle has ${length} bytes with gzip, and may have 145,000`)
