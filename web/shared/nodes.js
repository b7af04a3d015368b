// HTTP calls that go to the next node if one does not answer, or cannot serve.
//
//   const { people } = await ask(nodes, 'GET', '/v1/people', { token })

/** The timeout of a read at a node, if there is another to ask. */
const READ_TIMEOUT_MS = 6_000
/** Longer than a node waits for a quorum and for a sign-in provider together. */
const TIMEOUT_MS = 20_000

export class RequestError extends Error {
  /** @param {string} code the node's, or `no_answer` @param {string} message @param {string} [reason] */
  constructor(code, message, reason) {
    super(message)
    this.name = 'RequestError'
    this.code = code
    this.reason = reason
  }
}

/** The address that answered last, which is asked first. */
let preferred = location.host

/**
 * @param {string[]} nodes the addresses to try besides this page's own
 * @param {'GET' | 'POST' | 'DELETE'} method
 * @param {string} path
 * @param {{ token?: string, body?: object, signal?: AbortSignal }} [options]
 * @returns {Promise<any>}
 */
export async function ask(nodes, method, path, { token, body, signal } = {}) {
  let failure = new RequestError('no_answer', 'no node answers')
  const all = [...new Set([preferred, location.host, ...nodes])]
  for (const node of all) {
    signal?.throwIfAborted()
    const response = await fetch(`${location.protocol}//${node}${path}`, {
      method,
      headers: {
        ...(token && { Authorization: `Bearer ${token}` }),
        ...(body && { 'Content-Type': 'application/json' }),
      },
      body: body && JSON.stringify(body),
      signal: AbortSignal.timeout(method === 'GET' && node !== all.at(-1) ? READ_TIMEOUT_MS : TIMEOUT_MS),
      cache: 'no-store',
    }).catch(() => undefined)
    const answer = await response?.json().catch(() => undefined)
    // A proxy or a captive portal answers with something else.
    if (!response || !(response.ok ? answer : answer?.error?.code)) continue
    if (response.status < 500) preferred = node
    if (response.ok) return answer
    failure = new RequestError(answer.error.code, answer.error.message, answer.error.reason)
    if (response.status < 500) break
  }
  throw failure
}
