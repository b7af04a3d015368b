// Tests the package's size budgets, and that it works when installed outside this repository.

import assert from 'node:assert/strict'
import { execFileSync, spawn } from 'node:child_process'
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { gzipSync } from 'node:zlib'
import { build } from 'esbuild'
import { Roost } from '../src/index.js'
import { Cluster, kill, until, variants } from './cluster.js'

const SDK = fileURLToPath(new URL('..', import.meta.url))
const ROOT = join(SDK, '../..')
/** The browser's SDK at 798530d4, before it had other platforms: bundled, minified and compressed as below. */
const BASELINE_BYTES = 25_300

/** A minimal user program, which is both run and type-checked. */
const PROGRAM = `
import { Roost } from 'roost-im'
import { Backend } from 'roost-im/backend'
import 'roost-im/elements'
globalThis.document?.querySelector('roost-chat')?.jumpTo(1)
import { Roost as Native } from 'roost-im/react-native'
import { Roost as Mini } from 'roost-im/wechat'
if (!Native.prototype.send || !Mini.prototype.send) throw new Error('an entry point is missing')
const [nodes, token] = process.argv.slice(2)
const roost = new Roost({ nodes: nodes.split(','), token })
/** @type {import('roost-im').Message} */
const sent = await roost.send({ to: 'bob', body: 'hello' })
console.log(sent.seq)
new Backend({ nodes, token }).close()
await roost.close()
`

/** @type {Cluster} */
let cluster
const folder = mkdtempSync(join(tmpdir(), 'roost-package-'))
before(async () => {
  cluster = await Cluster.start(1)
})
after(async () => {
  rmSync(folder, { recursive: true })
  await cluster.stop()
})

/** @param {string} program @param {string[]} args @param {string} cwd */
const run = (program, args, cwd) =>
  execFileSync(program, args, { cwd, stdio: ['ignore', 'pipe', 'inherit'] }).toString()

/** The SDK's part of a fresh clone: nothing is installed in it. @param {string} name */
function clone(name) {
  const root = join(folder, name)
  mkdirSync(join(root, 'sdk'), { recursive: true })
  cpSync(join(ROOT, 'package.json'), join(root, 'package.json'))
  cpSync(SDK, join(root, 'sdk/js'), { recursive: true, filter: (path) => !path.includes('node_modules') })
  return root
}

/** Each way to install it, with what npm is given. @type {Record<string, () => string>} */
const installMethods = {
  'a packed tarball': () =>
    join(
      folder,
      run('npm', ['pack', '--silent', '--pack-destination', folder], SDK).trim().split('\n').pop() ?? '',
    ),
  'the folder': () => join(clone('folder'), 'sdk/js'),
  'a git URL': () => {
    const repository = clone('repository')
    run('git', ['init', '--quiet'], repository)
    run('git', ['add', '.'], repository)
    run(
      'git',
      ['-c', 'user.name=test', '-c', 'user.email=test@localhost', 'commit', '--quiet', '-m', 'All'],
      repository,
    )
    return `git+file://${repository}`
  },
}

for (const [way, source] of variants('ways to install it', Object.entries(installMethods))) {
  test(`installed from ${way}, it sends a message and has its types`, () => {
    const project = mkdtempSync(join(folder, 'project-'))
    writeFileSync(join(project, 'package.json'), '{ "type": "module", "private": true }')
    writeFileSync(join(project, 'program.js'), PROGRAM)
    run('npm', ['install', '--silent', '--no-audit', '--no-fund', source()], project)
    const seq = run(
      'node',
      ['program.js', cluster.addresses.join(), cluster.token(`user-${way.length}`)],
      project,
    )
    assert.equal(seq, '1\n')
    // WeChat's "build npm" copies this folder, and `require` looks in the copy.
    const installed = join(project, 'node_modules/roost-im')
    const { miniprogram } = JSON.parse(readFileSync(join(installed, 'package.json'), 'utf8'))
    const require = createRequire(join(project, 'program.js'))
    assert.equal(require(join(installed, miniprogram, 'wechat')).Roost, require('roost-im/wechat').Roost)
    assert.match(readFileSync(require.resolve('roost-im/push-worker'), 'utf8'), /notificationclick/)
    const flags = [
      '--checkJs',
      '--strict',
      '--noEmit',
      '--module',
      'nodenext',
      '--target',
      'es2022',
      '--typeRoots',
      join(SDK, 'node_modules/@types'),
      '--types',
      'node',
    ]
    run(join(SDK, 'node_modules/typescript/bin/tsc'), [...flags, 'program.js'], project)
  })
}

test("the README's first program works as it stands", async (test) => {
  const readme = readFileSync(join(SDK, 'README.md'), 'utf8')
  const [, program] = /```js\n(import .*?)```/s.exec(readme) ?? []
  const project = mkdtempSync(join(folder, 'readme-'))
  mkdirSync(join(project, 'node_modules'))
  symlinkSync(SDK, join(project, 'node_modules/roost-im'))
  writeFileSync(join(project, 'chat.mjs'), program.replace('127.0.0.1:7070', cluster.addresses[0]))
  const alice = spawn(process.execPath, ['chat.mjs'], {
    cwd: project,
    env: { ...process.env, ROOST_TOKEN: cluster.token('alice') },
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  const bob = new Roost({ nodes: cluster.addresses, token: cluster.token('bob') })
  test.after(() => kill(alice))
  test.after(() => bob.close())
  let said = ''
  alice.stdout.on('data', (text) => (said += text))
  await until('her message', () => bob.conversations.value.some(({ title }) => title === 'alice'))
  await bob.send({ to: 'alice', body: 'hi' })
  await until('his answer', () => said === 'bob: hi\n')
})

test('it weighs about 54 KB, minified and compressed', async (test) => {
  const { outputFiles } = await build({
    entryPoints: [join(SDK, 'src/index.js')],
    bundle: true,
    minify: true,
    format: 'esm',
    write: false,
    metafile: true,
    absWorkingDir: SDK,
  })
  const bundled = gzipSync(outputFiles[0].contents).length
  test.diagnostic(`${bundled} bytes`)
  assert.ok(bundled < 54_500)

  // What a node serves has its comments, and each module by itself.
  const { metafile } = await build({
    entryPoints: [join(SDK, 'src/index.js')],
    bundle: true,
    write: false,
    metafile: true,
    absWorkingDir: SDK,
  })
  const modules = Object.keys(metafile.inputs).map((path) => gzipSync(readFileSync(join(SDK, path))).length)
  const served = modules.reduce((sum, bytes) => sum + bytes, 0)
  test.diagnostic(`${served} bytes in ${modules.length} modules as they are`)
  assert.ok(served < 158_000)
})

test("the mini program's build is that of the source, which `npm run miniprogram` writes, and weighs about 72 KB", (test) => {
  const fresh = join(folder, 'wechat.js')
  run(process.execPath, ['build-miniprogram.js', fresh], SDK)
  const built = readFileSync(join(SDK, 'miniprogram/wechat.js'))
  assert.ok(built.equals(readFileSync(fresh)), 'run `npm run miniprogram`')
  const { length } = gzipSync(built)
  test.diagnostic(`${length} bytes, ${(length / BASELINE_BYTES).toFixed(2)} times the baseline`)
  assert.ok(length < 72_500)
})

test('both packages of this repository are the same one', () => {
  const [root, sdk] = [ROOT, SDK].map((path) => JSON.parse(readFileSync(join(path, 'package.json'), 'utf8')))
  const moved = JSON.parse(JSON.stringify(sdk.exports).replaceAll(':"./', ':"./sdk/js/'))
  for (const name of [
    'name',
    'version',
    'license',
    'type',
    'engines',
    'peerDependencies',
    'peerDependenciesMeta',
  ])
    assert.deepEqual(root[name], sdk[name])
  assert.deepEqual(root.exports, moved)
  assert.deepEqual(
    root.files,
    sdk.files.map((/** @type {string} */ path) => `sdk/js/${path}`),
  )
})
