// Tests the console's findings about non-voting replicas.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { findings } from '../console/findings.js'
import { FINDINGS } from '../console/words-findings.js'

/** @param {object} replica the state of a replica in a cluster with one healthy voter */
function findingsFor(replica) {
  const node = { address: 'a:1', polled: true, up: true, samples: [], view: {} }
  const nodes = [
    { ...node, id: 1, voter: true },
    { ...node, id: 2, replica: true, ...replica },
  ]
  /** @type {any} */
  const cluster = { nodes, isAvailable: true, voters: 1, up: 1, needed: 1, view: {} }
  return findings(cluster).map(({ kind, level }) => [FINDINGS[kind].en.title, level])
}

test('a replica that is gone or full is no threat to the quorum or to writes', () => {
  assert.deepEqual(findingsFor({}), [])
  assert.deepEqual(findingsFor({ up: false }), [['Replica {node} is not responding', 'warn']])
  const full = { view: { room: { used: 100, most: 100 } } }
  assert.deepEqual(findingsFor(full), [['The disk of replica {node} is nearly full', 'warn']])
})
