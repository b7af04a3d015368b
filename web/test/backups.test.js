// Tests the console's findings about scheduled backups.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { findings } from '../console/findings.js'
import { FINDINGS } from '../console/words-findings.js'

/** @param {object | null} backups the backup status that a healthy node reports */
function findingsFor(backups) {
  /** @type {any} */
  const cluster = { nodes: [], isAvailable: true, voters: 1, view: { backups } }
  cluster.nodes.push({ id: 1, address: 'a:1', polled: true, up: true, samples: [], view: cluster.view })
  return findings(cluster)
}

test('a schedule that fails, has never worked or is paused is a finding', () => {
  assert.deepEqual([findingsFor(null), findingsFor({ state: 'ok' })], [[], []])
  for (const [state, level] of [
    ['failing', 'bad'],
    ['pending', 'info'],
    ['paused', 'info'],
  ]) {
    const [finding] = findingsFor({ state, reason: 'no space' })
    assert.deepEqual([finding.level, finding.values.why], [level, 'no space'])
    assert.match(FINDINGS[finding.kind].en.title, /backup/)
  }
})
