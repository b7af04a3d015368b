// What the chat remembers for all its tabs, in `localStorage`. Messages are in the client's store of each user.

import { randomId } from '../../sdk/random.js'
import { record } from '../shared/record.js'

/**
 * @typedef {object} Kept what is kept beside a token
 * @property {number} since_ms when the token arrived
 * @property {string} [device] to which the token is bound; the browser's, if an earlier version stored the session
 * @property {number} [signOuts] the browser's count at the sign-in
 * @property {string} [name] for a start without a network
 * @property {import('../shared/obstacles.js').Obstacle} [refusal] why a node has refused the token. That is kept, since
 *   the end of a suspension makes it valid again
 * @property {boolean} [notifies]
 * @property {boolean} [sounds]
 * @property {boolean} [hasAskedToPersist]
 * @property {number} [declined_ms] when a site last declined to renew the token
 * @typedef {import('../shared/provider.js').SignedIn & Kept} Session
 * @typedef {object} Stored
 * @property {string} attempt lets an invitation be repeated if the response was lost
 * @property {string[]} absent users who are not signed in, and whose unsent messages wait here
 * @property {import('../shared/provider.js').Options} [options] the last known
 * @property {boolean} [isLinkSlow] as it was when the options were read
 * @property {Session} [session]
 * @property {{ user: string, device: string, erases: boolean }} [leaving] a sign-out that is not complete
 */

export const { read, update, onChange } = record(
  'roost-team-1',
  /** @returns {Stored} */ () => ({ attempt: randomId(), absent: [] }),
)

/** Changes the session, unless somebody else has signed in. @param {string} user @param {Partial<Session>} fields */
export function updateSession(user, fields) {
  const { session } = read()
  if (session?.user === user) update({ session: { ...session, ...fields } })
}
