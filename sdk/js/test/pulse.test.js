// When a silent node is given up, and when only this program slept.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Pulse } from '../src/pulse.js'

/** Looks each 200 ms while an answer is awaited since 0, until there is a verdict. @param {Pulse} pulse @param {number} now */
function verdict(pulse, now) {
  for (;;) {
    now += 200
    const said = pulse.look(now, 0)
    if (said !== 'wait') return { said, now }
  }
}

test('a node that owes an answer is asked after 600 ms, and given up within two seconds', () => {
  const pulse = new Pulse(0, 800)
  const ping = verdict(pulse, 0)
  assert.deepEqual(ping, { said: 'ping', now: 600 })
  const dead = verdict(pulse, ping.now)
  assert.equal(dead.said, 'dead')
  assert.ok(dead.now < 2_000)
})

test('a node that owes nothing is asked when it was silent for 10 seconds', () => {
  const pulse = new Pulse(0, 800)
  pulse.heard(5_000)
  assert.equal(pulse.look(10_000, Infinity), 'wait')
  assert.equal(pulse.next(false), 5_000)
  assert.equal(pulse.look(15_000, Infinity), 'ping')
})

test('a timer that comes an hour late gives nobody up: an answer may be waiting behind it', () => {
  const pulse = new Pulse(0, 800)
  assert.equal(pulse.look(600, 0), 'ping')
  assert.equal(pulse.look(3_600_000, 0), 'wait')
  pulse.heard(3_600_001)
  assert.equal(pulse.look(3_600_200, 3_600_100), 'wait')
})

test('anything that comes is a sign of life', () => {
  const pulse = new Pulse(0, 800)
  assert.equal(pulse.look(600, 0), 'ping')
  pulse.heard(700)
  assert.equal(pulse.look(1_200, 0), 'wait')
})

test('a far node gets more time, and one that was slow once is given up as soon as any other', () => {
  const far = new Pulse(0, 800)
  far.answered(500)
  assert.equal(far.patience, 2_000)
  const slowOnce = new Pulse(0, 25_600)
  slowOnce.answered(1_000)
  slowOnce.answered(20)
  assert.equal(slowOnce.patience, 800)
})

/** When a node that stays silent is given up, and after how many pings. @param {Pulse} pulse */
function givenUp(pulse, bytes = 0) {
  for (let [now, pings] = [200, 0]; ; now += 200) {
    const said = pulse.look(now, 0, bytes)
    if (said === 'dead') return { now, pings }
    if (said === 'ping') pings += 1
  }
}

test('the fourth silent connection has time for the longest frame at 30 kbit/s, and keeps pinging', () => {
  let [extra, last] = [0, { now: 0, pings: 0 }]
  for (let connections = 0; connections < 4; connections++) {
    const pulse = new Pulse(0, 800)
    pulse.extra = extra
    pulse.answered(20)
    last = givenUp(pulse)
    extra = pulse.extra
  }
  assert.ok(last.now > 2 ** 20 / 3.75)
  assert.ok(last.pings >= last.now / 30_000)
})

test('extra time ends soon, unless a silence needed it', () => {
  const [fast, slow] = [new Pulse(0, 800), new Pulse(0, 800)]
  for (const pulse of [fast, slow]) Object.assign(pulse, { extra: 6_000 }).connected(0)
  for (let now = 0; now < 3_000; now += 200) slow.look(now, 0)
  for (const pulse of [fast, slow]) {
    pulse.heard(3_000)
    pulse.relax(3_000)
  }
  assert.deepEqual([fast.extra, slow.extra], [0, 6_000])
  slow.relax(63_000)
  assert.equal(slow.extra, 0)
})

test('a long request gets the time that it takes at 30 kbit/s', () => {
  assert.ok(givenUp(new Pulse(0, 800), 65_536).now > 65_536 / 3.75)
})
