// Tests the console's findings about scheduled backups.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { findings } from '../console/findings.js'
import { FINDINGS } from '../console/words-findings.js'

/** @param {object | null} backups what a healthy node says of them */
function found(backups) {
  /** @type {any} */
  const cluster = { nodes: [], serves: true, voters: 1, view: { backups } }
  cluster.nodes.push({ id: 1, address: 'a:1', asked: true, up: true, readings: [], view: cluster.view })
  return findings(cluster)
}

test('a schedule that fails, has never worked or is paused is a finding', () => {
  assert.deepEqual([found(null), found({ state: 'ok' })], [[], []])
  for (const [state, level] of [
    ['failing', 'bad'],
    ['pending', 'info'],
    ['paused', 'info'],
  ]) {
    const [finding] = found({ state, reason: 'no space' })
    assert.deepEqual([finding.level, finding.values.why], [level, 'no space'])
    assert.match(FINDINGS[finding.kind].en.title, /backup/)
  }
})
