// Tests that the console shows the nodes' findings, each cause once.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { collect } from '../console/findings.js'

/** @typedef {import('../console/findings.js').Finding} Finding */
/** @typedef {import('../console/findings.js').Report} Report */

const [OUTSIDE, PHASE, NO_QUORUM, SERVING, DEGRADED] = [0, 2, 3, 4, 5]

/** @param {string} code @param {string} severity @param {number[]} nodes @returns {Finding} */
const finding = (code, severity, nodes) => ({
  code,
  severity,
  nodes,
  reason: `${code} at ${nodes}`,
  advice: 'Act',
  next: 'roost status',
})

/** @param {number} node @param {number} weight @param {Finding[]} [findings] @returns {Report} */
function report(node, weight, findings) {
  const { code = 'ok', next = null } = findings?.[0] ?? {}
  const sends = weight >= SERVING
  return { node, verdict: { sends, code, reason: '', advice: '', next, node, rank: [weight], findings } }
}

/** @param {Report[]} reports */
const shown = (...reports) => collect(reports).cards.map(({ code, level, nodes }) => [code, level, nodes])

test('a node that is down or cut off is one finding', () => {
  const down = [finding('node_down', 'degraded', [3])]
  const cutOff = report(3, NO_QUORUM, [finding('no_quorum', 'outage', [1, 2])])
  const reports = [cutOff, report(2, SERVING, down), report(1, DEGRADED, down)]
  assert.deepEqual(shown(...reports), [['node_down', 'warn', [3]]])
  assert.equal(collect(reports).sends, true)
  assert.deepEqual(shown(cutOff), [['no_quorum', 'bad', [1, 2]]])
})

test('a node that knows why it is missing replaces the guess of the others', () => {
  const leader = report(1, DEGRADED, [finding('node_down', 'degraded', [3])])
  const repairing = report(3, PHASE)
  Object.assign(repairing.verdict, { code: 'repairing', next: 'roost status' })
  assert.deepEqual(shown(leader, repairing), [['repairing', 'warn', [3]]])
  assert.deepEqual(shown(report(1, OUTSIDE, [finding('fault', 'degraded', [1])])), [['fault', 'bad', [1]]])
})

test('what several nodes find is shown once, with the words of each', () => {
  const reports = [1, 2].map((node) =>
    report(node, SERVING, [finding('backups_pending', 'info', []), finding('disk_low', 'degraded', [node])]),
  )
  assert.deepEqual(shown(...reports), [
    ['disk_low', 'warn', [1, 2]],
    ['backups_pending', 'info', []],
  ])
  assert.deepEqual(collect(reports).cards[0].reasons, ['disk_low at 1', 'disk_low at 2'])
})

test('the warnings of a node of 0.1.5 are findings', () => {
  const warnings = [{ code: 'disk_hung', message: 'it hangs', action: 'Check it', unhealthy: true }]
  assert.deepEqual(shown(report(1, SERVING, []), { ...report(2, SERVING), warnings }), [
    ['disk_hung', 'bad', [2]],
  ])
})

test('nothing is claimed before a verdict has arrived', () => {
  assert.deepEqual(collect([]), { cards: [] })
})
