// Streams a file download. If the connection breaks, the download resumes at the next node with a `Range` header.

import { HttpError } from './http.js'

/**
 * Resolves once a node has begun to send the file.
 * @param {import('./http.js').Http} http
 * @param {ReturnType<typeof import('./attachments.js').downloadFields>} file
 * @param {AbortSignal} [signal]
 * @returns {Promise<{ type: string, stream: ReadableStream<Uint8Array<ArrayBuffer>> }>} `type` is what the node serves it as
 */
export async function download(http, { id, ...scope }, signal) {
  const query = Object.entries(scope).flatMap(([name, value]) =>
    value === undefined ? [] : [[name, String(value)]],
  )
  const path = `/v1/files/${encodeURIComponent(id)}?${new URLSearchParams(query)}`
  const stopped = new AbortController()
  const abort = () => stopped.abort(signal?.reason)
  /** The number of bytes delivered to the caller, and the file offset of the current response. */
  let [delivered, position] = [0, 0]
  /** @type {Awaited<ReturnType<typeof open>> | undefined} */
  let source

  const open = async () => {
    const headers = delivered ? { range: `bytes=${delivered}-` } : undefined
    const exchange = await http.open(path, { headers }, stopped.signal)
    // A proxy may ignore the range.
    position = exchange.response.status === 206 ? delivered : 0
    return { ...exchange, reader: exchange.response.body?.getReader() }
  }

  /** Reads the next chunk, or `undefined` at the end of the file. */
  const next = async () => {
    try {
      source ??= await open()
      while (source.reader) {
        const { done, value } = await source.within(source.reader.read())
        if (done) return
        position += value.length
        if (position <= delivered) continue
        const fresh = value.subarray(value.length - (position - delivered))
        delivered = position
        return fresh
      }
    } catch (error) {
      source?.end()
      source = undefined
      // The connection broke after the last byte.
      if (!(error instanceof HttpError && error.status === 416)) throw error
    }
  }

  const finish = () => {
    signal?.removeEventListener('abort', abort)
    stopped.abort()
    source?.end()
  }
  const fail = (/** @type {unknown} */ error) => {
    finish()
    throw error
  }

  signal?.throwIfAborted()
  signal?.addEventListener('abort', abort)
  source = await http.persist(open, stopped.signal).catch(fail)
  const stream = new ReadableStream({
    async pull(controller) {
      const bytes = await http.persist(next, stopped.signal).catch(fail)
      if (bytes) return controller.enqueue(bytes)
      finish()
      controller.close()
    },
    cancel: finish,
  })
  return { type: source.response.headers.get('content-type') ?? '', stream }
}
