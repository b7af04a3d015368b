// Uploads with tus-js-client. Each line of input names a node and a file, and is answered with the file's ID.

import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { createInterface } from 'node:readline'

/** @type {typeof import('../../sdk/js/node_modules/tus-js-client/lib/index.js')} */
const tus = createRequire(new URL('../../sdk/js/', import.meta.url))('tus-js-client')

for await (const line of createInterface(process.stdin)) {
  /** @type {{ address: string, token: string, path: string }} */
  const { address, token, path } = JSON.parse(line)
  const id = await new Promise((resolve, reject) => {
    const upload = new tus.Upload(readFileSync(path), {
      endpoint: `http://${address}/v1/uploads`,
      headers: { authorization: `Bearer ${token}` },
      chunkSize: 1_500_000,
      retryDelays: Array(600).fill(300),
      onError: reject,
      onSuccess: () => resolve(upload.url?.split('/').at(-1)),
    })
    upload.start()
  })
  process.stdout.write(`${id}\n`)
}
