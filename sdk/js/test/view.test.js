// Property test: a caught-up device shows the server's state, and no queued action affects the wrong message.
//
// ROOST_TEST_SEED is the first seed, ROOST_TEST_VIEWS how many are run. A seed fixes the steps, not
// their timing. Seeds run concurrently on one node, which is backed up and restored once for all.
// A fifth of the seeds also run in a mini program's and in React Native's runtime.

import { test } from 'node:test'
import { Cluster } from './cluster.js'
import { PLATFORMS } from './platforms/runtime.js'
import { Scenario } from './scenario.js'

const FIRST_SEED = Number(BigInt(process.env.ROOST_TEST_SEED ?? 1) % 2n ** 32n)
const SEEDS = Number(process.env.ROOST_TEST_VIEWS ?? 5)
const CONCURRENT_SEEDS = 25

/** @param {number[]} seeds */
async function run(seeds) {
  const cluster = await Cluster.start(1)
  const all = seeds.map((seed) => new Scenario(cluster, seed))
  for (const seed of seeds.slice(0, Math.ceil(seeds.length / 5)))
    for (const platform of PLATFORMS) all.push(new Scenario(cluster, seed, platform))
  /** @type {Map<Scenario, unknown>} */
  const failed = new Map()
  /** @param {(one: Scenario) => Promise<unknown>} phase */
  const runPhase = (phase) =>
    Promise.all(
      all.map(
        (scenario) => failed.has(scenario) || phase(scenario).catch((error) => failed.set(scenario, error)),
      ),
    )
  /** @param {Scenario} scenario @param {number} steps */
  const play = async (scenario, steps) => {
    await scenario.steps(steps)
    if (scenario.randomBelow(2)) await scenario.compare()
  }
  try {
    await cluster.upgraded()
    await runPhase((scenario) => scenario.begin())
    await runPhase((scenario) => play(scenario, 50))
    await cluster.backUp()
    const backedUp = Date.now()
    await runPhase((scenario) => play(scenario, 25))
    await cluster.kill(1)
    const killed = Date.now()
    await runPhase((scenario) => scenario.steps(6, false))
    for (const one of all) one.restored(backedUp, killed)
    await cluster.restore()
    await runPhase(async (scenario) => {
      await scenario.steps(5 + scenario.randomBelow(30))
      await scenario.compare({ fresh: true })
    })
  } finally {
    await Promise.all(all.map((scenario) => scenario.close()))
    await cluster.stop()
  }
  const reports = [...failed].map(
    ([{ seed, platform = 'node' }, error]) =>
      `ROOST_TEST_SEED=${seed} ROOST_TEST_VIEWS=1, in ${platform}: ${String(error).split('\n')[0]}`,
  )
  if (!reports.length) return
  // Only the first in full: with `--test-force-exit`, Node can lose a long report altogether.
  const [[{ stepLog }, cause]] = failed
  throw new Error([...reports, ...stepLog].join('\n'), { cause })
}

for (let done = 0; done < SEEDS; done += CONCURRENT_SEEDS) {
  const seeds = Array.from(
    { length: Math.min(CONCURRENT_SEEDS, SEEDS - done) },
    (_, at) => FIRST_SEED + done + at,
  )
  test(`a device shows what the server does, for the seeds ${seeds[0]} to ${seeds.at(-1)}`, () => run(seeds))
}
