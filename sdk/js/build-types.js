// Writes the declarations that the package's exports and the pages reach, into `types` or the given folder.

import { execFileSync } from 'node:child_process'
import { readdirSync, readFileSync, realpathSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

process.chdir(fileURLToPath(new URL('.', import.meta.url)))

/** @param {string[]} words */
const tsc = (...words) =>
  execFileSync(process.execPath, ['node_modules/typescript/bin/tsc', ...words], { encoding: 'utf8' })

/** @param {string} folder @param {string} ending */
const filesIn = (folder, ending) =>
  readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith(ending))
    .map((name) => join(folder, name))

/** @param {string} file @param {RegExp} pattern */
const namesIn = (file, pattern) => [...readFileSync(file, 'utf8').matchAll(pattern)].map(([, name]) => name)

const out = process.argv[2] ?? 'types'
rmSync(out, { recursive: true, force: true })
tsc('-p', 'tsconfig.types.json', '--outDir', out)

const types = realpathSync(out)
/** @type {string[]} */
const included = JSON.parse(readFileSync('../../web/tsconfig.json', 'utf8')).include
const pageFolders = included.filter((name) => !name.endsWith('.js'))
const pages = pageFolders.flatMap((folder) => filesIn(join('../../web', folder), '.js'))
const roots = [
  ...namesIn('package.json', /"\.\/types\/(.+)\.d\.ts"/g),
  ...pages.flatMap((page) => namesIn(page, /(?:from |import\()'\.\.\/\.\.\/sdk\/(?!js\/)(.+?)\.js'/g)),
]
const entries = [...new Set(roots)].map((name) => join(types, `${name}.d.ts`))
const reached = new Set(
  tsc('--listFilesOnly', '--ignoreConfig', '--module', 'preserve', ...entries).split('\n'),
)
for (const file of filesIn(types, '.d.ts')) if (!reached.has(file)) rmSync(file)
