// tus-js-client, the reference client of tus, in Node and in Chromium: its node is killed, and it resumes at another.

import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { after, afterEach, before, test } from 'node:test'
import * as tus from 'tus-js-client'
import { launch, serve } from './browser.js'
import { Cluster, freePort, variants } from './cluster.js'
import { MIB, sha256 } from './content.js'

const PAGE_PORT = freePort()
const BUNDLE = createRequire(import.meta.url)
  .resolve('tus-js-client/package.json')
  .replace(/package\.json$/, 'dist/tus.js')

/** @type {Cluster} */
let cluster
/** @type {import('playwright-core').Browser} */
let browser
/** @type {import('node:http').Server} */
let server
before(async () => {
  cluster = await Cluster.start(3, ['--allowed-origins', `http://127.0.0.1:${PAGE_PORT}`])
  await cluster.upgraded()
  const page = '<!doctype html><script src="/tus.js"></script><input type="file">'
  server = await serve(PAGE_PORT, { '/': page, '/tus.js': readFileSync(BUNDLE, 'utf8') })
  browser = await launch()
})
afterEach(async () => {
  await cluster.kill(1)
  cluster.run(1)
  await cluster.ready()
})
after(async () => {
  await browser?.close()
  server?.close()
  await cluster?.stop()
})

/**
 * Uploads to the first node until that is killed, and the rest to the second. Also runs in a page, by its source.
 * @param {typeof import('tus-js-client')} tus
 * @param {any} data
 * @param {{ nodes: string[], token: string, chunkSize: number, killAt: number }} plan
 * @param {() => Promise<void>} kill
 * @returns {Promise<{ id: string, accepted: number, resumedAt: number }>}
 */
async function interrupted(tus, data, { nodes, token, chunkSize, killAt }, kill) {
  const headers = { authorization: `Bearer ${token}` }
  const common = { chunkSize, headers, storeFingerprintForResuming: false }
  let accepted = 0
  /** @type {Promise<void> | undefined} */
  let killed
  /** @type {string} */
  const url = await new Promise((resolve, reject) => {
    const upload = new tus.Upload(data, {
      ...common,
      endpoint: `http://${nodes[0]}/v1/uploads`,
      metadata: { filename: 'résumé.bin', filetype: 'application/x-test' },
      retryDelays: [100, 500, 1_000, 2_000],
      onShouldRetry: () => !killed,
      onChunkComplete: (_, bytes) => {
        accepted = bytes
      },
      onProgress: (bytes) => {
        if (accepted && bytes > killAt) killed ??= kill()
      },
      onError: (error) => (killed ? resolve(upload.url ?? '') : reject(error)),
      onSuccess: () => reject(new Error('the upload ended before its node')),
    })
    upload.start()
  })
  await killed
  let resumedAt = -1
  await new Promise((resolve, reject) => {
    new tus.Upload(data, {
      ...common,
      uploadUrl: url.replace(nodes[0], nodes[1]),
      retryDelays: Array(20).fill(500),
      onBeforeRequest: (request) => {
        if (resumedAt < 0 && request.getMethod() === 'PATCH')
          resumedAt = Number(request.getHeader('Upload-Offset'))
      },
      onError: reject,
      onSuccess: resolve,
    }).start()
  })
  return { id: url.split('/').pop() ?? '', accepted, resumedAt }
}

/** @type {Record<string, (bytes: Buffer, plan: Parameters<typeof interrupted>[2]) => ReturnType<typeof interrupted>>} */
const places = {
  async Chromium(bytes, plan) {
    const [page, path] = [await browser.newPage(), join(cluster.folder, 'upload')]
    writeFileSync(path, bytes)
    await page.exposeFunction('kill', () => cluster.kill(1))
    await page.goto(`http://127.0.0.1:${PAGE_PORT}`)
    await page.setInputFiles('input', path)
    const call = `(${interrupted})(tus, document.querySelector('input').files[0], ${JSON.stringify(plan)}, kill)`
    return /** @type {ReturnType<typeof interrupted>} */ (page.evaluate(call)).finally(() => page.close())
  },
  Node: (bytes, plan) => interrupted(tus, bytes, plan, () => cluster.kill(1)),
}

for (const [place, upload] of variants('runtimes', Object.entries(places))) {
  for (const [chunkSize, size, killAt] of variants('chunk sizes', [
    [100_000, 4 * MIB + 1, 1.2 * MIB],
    [5 * MIB, 31 * MIB, 6 * MIB],
  ])) {
    test(`in ${place}, with chunks of ${chunkSize} bytes, it resumes at another node`, async () => {
      const [bytes, token, nodes] = [randomBytes(size), cluster.token('ann'), cluster.addresses]
      const { id, accepted, resumedAt } = await upload(bytes, { nodes, token, chunkSize, killAt })
      assert.ok(accepted > 0 && resumedAt >= accepted, `${accepted} bytes accepted, resumed at ${resumedAt}`)
      const response = await fetch(`http://${nodes[2]}/v1/files/${id}`, {
        headers: { authorization: `Bearer ${token}` },
      })
      assert.match(response.headers.get('content-disposition') ?? '', /r%C3%A9sum%C3%A9\.bin/)
      assert.equal(sha256(new Uint8Array(await response.arrayBuffer())), sha256(bytes))
    })
  }
}
