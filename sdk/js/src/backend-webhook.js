// Verifies the Standard Webhooks signature on the requests that Roost sends to webhooks and to the content filter.

import { createHmac, timingSafeEqual } from 'node:crypto'
import { RoostError } from './errors.js'

/**
 * Checks a request's signature and age, and returns its JSON. Throws a `RoostError` with the code `unauthorized`.
 * @template [T=import('./backend-types.js').WebhookRequest] for the filter, `FilterRequest`
 * @param {string} secret as it was shown when the webhook was created: `whsec_…`
 * @param {string | Uint8Array | ArrayBuffer} body as it arrived, before any parsing
 * @param {Headers | Record<string, string | string[] | undefined>} headers
 * @param {{ tolerance_s?: number }} [options] how far its time may be from now; five minutes by default
 * @returns {T}
 */
export function verifyWebhook(secret, body, headers, { tolerance_s = 300 } = {}) {
  const [, key] =
    /^(?:whsec_)?([A-Za-z0-9+/]{2,}=*)$/.exec(typeof secret === 'string' ? secret.trim() : '') ?? []
  if (!key) throw new TypeError('`secret` is not a webhook secret')
  if (typeof body !== 'string' && !(body instanceof Uint8Array) && !(body instanceof ArrayBuffer))
    throw new TypeError('`body` must be the raw text or bytes of the request, not parsed JSON')
  const bytes = Buffer.from(body instanceof ArrayBuffer ? new Uint8Array(body) : body)
  const [id, time, signatures] = ['id', 'timestamp', 'signature'].map((name) =>
    header(headers, `webhook-${name}`),
  )
  if (!(Math.abs(Date.now() / 1_000 - Number(time)) <= tolerance_s))
    throw new RoostError('unauthorized', 'the webhook timestamp is too far from now')
  const hmac = createHmac('sha256', Buffer.from(key, 'base64')).update(`${id}.${time}.`).update(bytes)
  const expected = Buffer.from(`v1,${hmac.digest('base64')}`)
  // After a secret rotation, the header has one signature for each secret.
  const received = signatures.split(' ').map((signature) => Buffer.from(signature))
  if (
    !received.some(
      (signature) => signature.length === expected.length && timingSafeEqual(signature, expected),
    )
  )
    throw new RoostError('unauthorized', 'the webhook signature does not match')
  return JSON.parse(bytes.toString())
}

/** @param {Headers | Record<string, string | string[] | undefined>} headers @param {string} name */
function header(headers, name) {
  const value =
    typeof headers.get === 'function'
      ? headers.get(name)
      : Object.entries(headers).find(([key]) => key.toLowerCase() === name)?.[1]
  if (!value) throw new RoostError('unauthorized', `the request has no ${name} header`)
  return [value].flat().join(' ')
}
