// The chat's ways to the cluster: HTTP calls and the SDK's client, with the stored addresses and token.

import { Roost } from '../../sdk/roost.js'
import { PREFIX, withOwnNode } from '../shared/address.js'
import { browser } from '../shared/browser.js'
import { ask, RequestError } from '../shared/nodes.js'
import { readOptions } from '../shared/provider.js'
import { Socket } from './early-socket.js'
import { read, update } from './stored.js'

export const DEVICES_PATH = '/v1/sign-in/devices'

/** A link is slow if a small request takes longer than this. */
const SLOW_MS = 400

export const nodes = () => withOwnNode(read().options?.nodes ?? [])

export async function refreshOptions() {
  const began = performance.now()
  const options = await readOptions(nodes())
  update({ options, isLinkSlow: performance.now() - began > SLOW_MS })
  return options
}

/** @param {import('./stored.js').Session} session */
export const deviceOf = ({ device }) => device ?? browser.read().device

/** @param {string} user */
function tokenOf(user) {
  const { session } = read()
  if (session?.user !== user)
    throw new RequestError('unauthorized', 'the user is not signed in', 'signed_out')
  return session.token
}

/**
 * An HTTP call in a user's name.
 * @param {string} user @param {import('../shared/nodes.js').Method} method @param {string} path @param {AbortSignal} [signal]
 */
export const call = async (user, method, path, signal) =>
  ask(nodes(), method, path, { token: tokenOf(user), signal })

/** @param {string} user @param {string} device */
export const openClient = (user, device) =>
  new Roost({ nodes: nodes(), name: PREFIX, user, device, token: () => tokenOf(user), WebSocket: Socket })
