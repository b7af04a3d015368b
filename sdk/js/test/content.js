// Helpers for the file tests: content hashes and upload offsets.

import { createHash } from 'node:crypto'

export const MIB = 2 ** 20

/** @param {Uint8Array} bytes */
export const sha256 = (bytes) => createHash('sha256').update(bytes).digest('hex')

/** How many bytes of an upload the cluster has committed, or `undefined` if there is none. @param {string} node @param {string} token @param {string} id */
export async function committed(node, token, id) {
  const headers = { authorization: `Bearer ${token}`, 'tus-resumable': '1.0.0' }
  const response = await fetch(`http://${node}/v1/uploads/${id}`, { method: 'HEAD', headers })
  if (response.status === 404) return undefined
  if (!response.ok) throw new Error(`HEAD of an upload: ${response.status}`)
  return Number(response.headers.get('upload-offset'))
}
