// Tests that the console shows the verdict of `roost status`.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { findings } from '../console/findings.js'

/** @param {string} code @param {boolean} sends @param {string} readyError of the only node */
function kindsFor(code, sends, readyError = '') {
  const verdict = { code, sends, reason: code, advice: '', next: code === 'ok' ? null : 'roost check' }
  /** @type {any} */
  const cluster = { nodes: [], isAvailable: !readyError, voters: 1, view: {}, verdict }
  cluster.nodes.push({ id: 1, address: 'a:1', polled: true, up: true, samples: [], view: {}, readyError })
  return findings(cluster)
    .filter(({ values }) => values.reason === code)
    .map(({ kind }) => kind)
}

test('every verdict with a command is shown, unless the nodes have recovered since', () => {
  assert.deepEqual(kindsFor('ok', true), [])
  assert.deepEqual(kindsFor('store_corrupt', true), ['degraded'])
  assert.deepEqual(kindsFor('clock_behind', true), ['degraded'])
  assert.deepEqual(kindsFor('disk_full', false), ['verdict'])
  assert.deepEqual(kindsFor('no_quorum', false, 'no leader'), ['verdict'])
  assert.deepEqual(kindsFor('no_quorum', false), [])
})
