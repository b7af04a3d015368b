// Property test: a caught-up device shows the server's state, and no queued action affects the wrong message.
//
// ROOST_TEST_SEED is the first seed, ROOST_TEST_VIEWS how many are run. A seed fixes the steps, not
// their timing. Seeds run side by side on one node, which is backed up and restored once for all.
// A fifth of the seeds also run in a mini program's and in React Native's runtime.

import { test } from 'node:test'
import { Cluster } from './cluster.js'
import { PLATFORMS } from './platforms/runtime.js'
import { Scenario } from './scenario.js'

const FIRST = Number(BigInt(process.env.ROOST_TEST_SEED ?? 1) % 2n ** 32n)
const SEEDS = Number(process.env.ROOST_TEST_VIEWS ?? 5)
const SIDE_BY_SIDE = 25

/** @param {number[]} seeds */
async function run(seeds) {
  const cluster = await Cluster.start(1)
  const all = seeds.map((seed) => new Scenario(cluster, seed))
  for (const seed of seeds.slice(0, Math.ceil(seeds.length / 5)))
    for (const platform of PLATFORMS) all.push(new Scenario(cluster, seed, platform))
  /** @type {Map<Scenario, unknown>} */
  const failed = new Map()
  /** @param {(one: Scenario) => Promise<unknown>} phase */
  const each = (phase) =>
    Promise.all(all.map((one) => failed.has(one) || phase(one).catch((error) => failed.set(one, error))))
  /** @param {Scenario} one @param {number} steps */
  const play = async (one, steps) => {
    await one.steps(steps)
    if (one.below(2)) await one.compare()
  }
  try {
    await cluster.upgraded()
    await each((one) => one.begin())
    await each((one) => play(one, 50))
    await cluster.backUp()
    const backedUp = Date.now()
    await each((one) => play(one, 25))
    await cluster.kill(1)
    const killed = Date.now()
    await each((one) => one.steps(6, false))
    for (const one of all) one.restored(backedUp, killed)
    await cluster.restore()
    await each(async (one) => {
      await one.steps(5 + one.below(30))
      await one.compare({ fresh: true })
    })
  } finally {
    await Promise.all(all.map((one) => one.close()))
    await cluster.stop()
  }
  const reports = [...failed].map(
    ([{ seed, platform = 'node' }, error]) =>
      `ROOST_TEST_SEED=${seed} ROOST_TEST_VIEWS=1, in ${platform}: ${String(error).split('\n')[0]}`,
  )
  if (!reports.length) return
  // Only the first in full: with `--test-force-exit`, Node can lose a long report altogether.
  const [[{ done }, cause]] = failed
  throw new Error([...reports, ...done].join('\n'), { cause })
}

for (let done = 0; done < SEEDS; done += SIDE_BY_SIDE) {
  const seeds = Array.from({ length: Math.min(SIDE_BY_SIDE, SEEDS - done) }, (_, at) => FIRST + done + at)
  test(`a device shows what the server does, for the seeds ${seeds[0]} to ${seeds.at(-1)}`, () => run(seeds))
}
