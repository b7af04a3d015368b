// What this browser remembers for all its tabs, in `localStorage`. Messages are in the client's store of each user.

import { randomId } from '/sdk/random.js'
import { newDeviceId } from './device-id.js'

/**
 * @typedef {import('../shared/provider.js').SignedIn & { since_ms: number, name?: string, isRefused?: boolean, notifies?: boolean }} Session
 *   `since_ms` is when the token arrived, and `name` is for a start without a network.
 *   A refused token is kept, since the end of a suspension makes it valid again
 * @typedef {object} Stored
 * @property {string} device the same for every user, since a sign-in names it before the user is known
 * @property {string} attempt lets an invitation be repeated if the response was lost
 * @property {string[]} absent users who are not signed in, and whose unsent messages wait here
 * @property {import('../shared/provider.js').Options} [options] the last known
 * @property {Session} [session]
 * @property {{ user: string, device: string, erases: boolean }} [leaving] a sign-out that is not complete
 */

/** The number is the format's version. */
const KEY = 'roost-team-1'

/** Takes the place of a storage that is forbidden or full. @type {Stored | undefined} */
let unsaved

/** @returns {Stored} */
export function read() {
  if (unsaved) return unsaved
  try {
    const stored = JSON.parse(localStorage.getItem(KEY) ?? '')
    if (stored.device) return stored
  } catch {
    // Nothing usable is stored.
  }
  return write({ device: newDeviceId(), attempt: randomId(), absent: [] })
}

/** @param {Stored} stored */
function write(stored) {
  try {
    localStorage.setItem(KEY, JSON.stringify(stored))
    unsaved = undefined
  } catch {
    unsaved = stored
  }
  return stored
}

/** @param {Partial<Stored>} fields */
export const update = (fields) => write({ ...read(), ...fields })

/** Changes the session, unless somebody else has signed in. @param {string} user @param {Partial<Session>} fields */
export function updateSession(user, fields) {
  const { session } = read()
  if (session?.user === user) update({ session: { ...session, ...fields } })
}

/** @param {() => void} listener called when another tab has changed something */
export function onChange(listener) {
  addEventListener('storage', ({ key }) => {
    if (key === KEY || key === null) listener()
  })
}
