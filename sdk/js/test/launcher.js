// Drives the program of tests/launcher, which has the ports, nodes and relays. They end with this program.
//
// ROOST_TEST_LAUNCHER names it. By default, Cargo builds this checkout's.

import { spawn } from 'node:child_process'
import { createInterface } from 'node:readline'

const path = process.env.ROOST_TEST_LAUNCHER
const launcher = spawn(path || 'cargo', path ? [] : ['run', '--quiet', '-p', 'roost-launcher'], {
  cwd: path ? undefined : new URL('.', import.meta.url),
  stdio: ['pipe', 'pipe', 'inherit'],
})
launcher.on('exit', (code, signal) => {
  throw new Error(`the launcher has exited with ${signal ?? code}`)
})
const output = /** @type {import('node:net').Socket} */ (launcher.stdout)

/** In the order of their responses. @type {((line: string) => void)[]} */
const pending = []
createInterface(output).on('line', (line) => pending.shift()?.(line))

/** The result of a request of tests/launcher/src/program.rs. @param {string} op @param {object} fields @returns {Promise<any>} */
export async function request(op, fields) {
  // Only a pending request keeps this program running.
  for (const handle of [launcher, output]) handle.ref()
  launcher.stdin.write(`${JSON.stringify({ op, ...fields })}\n`)
  const { ok, error } = JSON.parse(await new Promise((resolve) => pending.push(resolve)))
  if (!pending.length) for (const handle of [launcher, output]) handle.unref()
  if (error) throw new Error(error)
  return ok
}

const PORTS = 70
const firstPort = await request('ports', { count: PORTS })
let taken = 0

/** A port that no other program has. They are reserved in advance, and repeat after 70. @returns {number} */
export const freePort = () => firstPort + (taken++ % PORTS)

/** The way to one node: it can be cut, and counts who goes there. @param {string} target */
export async function relayTo(target) {
  const { relay, addresses } = await request('relay', { targets: [target], link: {} })
  const update = (set = {}) => request('link', { relay, set })
  const nowhere = `127.0.0.1:${freePort()}`
  let cuts = 0
  return {
    address: String(addresses[0]),
    connections: async () => Number((await update()).open),
    cut: () => update({ targets: [nowhere], cuts: ++cuts }),
    mend: () => update({ targets: [target] }),
  }
}
