// A node's round trips and sync time, for its details.

import { tag } from '../shared/language.js'
import { say } from './words.js'

/** @param {number | null | undefined} ms */
const time = (ms) =>
  ms == null ? '–' : `${ms.toLocaleString(tag(), { maximumFractionDigits: ms < 10 ? 1 : 0 })} ms`

/**
 * The latency rows. Empty if the node reports none.
 * @param {Pick<import('./watch.js').NodeStatus, 'latency'>} view @returns {[string, string][]}
 */
export function latencyFacts({ latency }) {
  if (!latency) return []
  /** @type {[string, string][]} */
  const facts = Object.entries(latency.peers).map(([node, { round_trip_ms }]) => [
    say('round_trip_to', { node }),
    time(round_trip_ms),
  ])
  facts.push([say('sync_time'), time(latency.sync_ms)], [say('peer_latency'), time(latency.expected_ms)])
  if (latency.avoids_leading) facts.push([say('leadership'), say('avoids_leading')])
  return facts
}
