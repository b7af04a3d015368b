// Tests the console's findings about non-voting replicas.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { findings } from '../console/findings.js'
import { FINDINGS } from '../console/words-findings.js'

/** @param {object} replica how a replica beside one healthy voter looks */
function found(replica) {
  const node = { address: 'a:1', asked: true, up: true, readings: [], view: {} }
  const nodes = [
    { ...node, id: 1, voter: true },
    { ...node, id: 2, replica: true, ...replica },
  ]
  /** @type {any} */
  const cluster = { nodes, serves: true, voters: 1, up: 1, needed: 1, view: {} }
  return findings(cluster).map(({ kind, level }) => [FINDINGS[kind].en.title, level])
}

test('a replica that is gone or full is no threat to the quorum or to writes', () => {
  assert.deepEqual(found({}), [])
  assert.deepEqual(found({ up: false }), [['Replica {node} is not responding', 'warn']])
  const full = { view: { room: { used: 100, most: 100 } } }
  assert.deepEqual(found(full), [['The disk of replica {node} is nearly full', 'warn']])
})
