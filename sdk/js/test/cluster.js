// Real nodes on loopback for all JavaScript tests, from the launcher.
//
// ROOST_BINARY names the program, by default this repository's release build. ROOST_TEST_LAG_MS keeps the
// followers of a `Cluster` that far behind, so that a test fails if it reads there without waiting.

import { execFile, execFileSync } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { request } from 'node:http'
import { constants, tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { text } from 'node:stream/consumers'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { freePort, request as launcher } from './launcher.js'

export { freePort }

/** How long a condition may take. A slow machine must pass. */
export const DEADLINE_MS = 1_000 * Number(process.env.ROOST_TEST_PATIENCE ?? 60)

/** Whether tests have their full size and all variants, as in the long checks. */
export const ALL = Boolean(process.env.ROOST_TEST_ALL)

const NIGHTLY = { skip: !ALL && 'left to the nightly run' }

/** All variants of a test, or only the first. @template T @param {string} what they are @param {T[]} all */
export function variants(what, all) {
  if (ALL) return all
  test(`other ${what} (${all.length - 1})`, NIGHTLY)
  return all.slice(0, 1)
}

/** Declares a slow test of a kind that a default test covers. @param {string} name @param {(test: import('node:test').TestContext) => Promise<void>} run */
export function nightly(name, run) {
  test(name, NIGHTLY, run)
}

const BINARY = resolve(
  process.env.ROOST_BINARY ?? fileURLToPath(new URL('../../../target/release/roost', import.meta.url)),
)
if (!existsSync(BINARY))
  throw new Error(`there is no ${BINARY}: build it with \`cargo build --release\`, or set ROOST_BINARY`)

const execute = promisify(execFile)

/** Ends a process, and waits until it has exited. @param {import('node:child_process').ChildProcess | undefined} child @param {NodeJS.Signals} [signal] */
export async function kill(child, signal = 'SIGKILL') {
  if (child?.kill(signal)) await once(child, 'exit')
}

/** A node says so once it has applied all that any node has acknowledged. @param {string} address */
const isReady = (address) =>
  fetch(`http://${address}/readyz`).then(
    ({ ok }) => ok,
    () => false,
  )

/** Processes of the server, with their data and logs in a temporary folder. */
class Processes {
  folder = mkdtempSync(join(tmpdir(), 'roost-js-'))
  /** Their process IDs. @protected @type {Map<number, Promise<number>>} */
  running = new Map()

  /** @protected @param {number} id @param {string[]} command @param {Record<string, string>} [env] */
  spawn(id, command, env) {
    const started = launcher('start', {
      command: [BINARY, ...command],
      folder: this.folder,
      env: { ...process.env, ...env },
      log: join(this.folder, `${id}.log`),
      long_timeouts: true,
    })
    this.running.set(id, started)
  }

  /** Waits until a process serves at these addresses. @protected @param {number} id @param {string[]} addresses */
  async serves(id, addresses) {
    const pid = await this.running.get(id)
    await until(`${addresses} serves`, () => launcher('ready', { pid, addresses }))
  }

  /** Signals a process if it runs, waits for the effect, and returns its ID. @protected @param {number} id @param {NodeJS.Signals} name */
  async signal(id, name) {
    const pid = await this.running.get(id)
    if (pid) await launcher('signal', { pid, signal: constants.signals[name] })
    return pid
  }

  /** Ends a process, and waits until it has exited. @param {number} id @param {NodeJS.Signals} [signal] */
  async kill(id, signal = 'SIGKILL') {
    const signalled = this.signal(id, signal)
    this.running.delete(id)
    const pid = await signalled
    if (pid) await until(`process ${pid} exits`, async () => (await launcher('poll', { pid })) !== null)
  }

  async stop() {
    for (const id of this.running.keys()) await this.kill(id)
    rmSync(this.folder, { recursive: true, force: true })
  }
}

/** One `roost dev`, which restarts a killed node and serves the demo. */
export class DevCluster extends Processes {
  /** @type {string[]} */
  addresses = []
  #data = ['--data', join(this.folder, 'data')]

  /** Starts it, and waits until it serves. @param {number} size */
  async start(size) {
    const port = await launcher('ports', { count: 10 * size })
    this.addresses = Array.from({ length: size }, (_, index) => `127.0.0.1:${port + 10 * index}`)
    this.spawn(0, ['dev', '--nodes', String(size), '--port', String(port), ...this.#data])
    try {
      await this.serves(0, this.addresses)
      await this.run('wait', '--timeout', '60s')
    } catch (error) {
      await this.stop()
      throw error
    }
    return this
  }

  /** Waits until the nodes that serve have all acknowledged writes. */
  async catchUp() {
    await Promise.all(this.addresses.map(isReady))
  }

  /** Runs a command against these nodes, and returns its output. @param {string[]} command */
  async run(...command) {
    const { stdout } = await execute(BINARY, [...command, ...this.#data], { cwd: this.folder })
    return stdout.trim()
  }

  /** @override */
  async stop() {
    await this.kill(0, 'SIGTERM')
    await super.stop()
  }
}

/** `roost serve` processes, numbered from 1, which are started, killed and frozen one by one. */
export class Cluster extends Processes {
  #peers
  /** @type {{ flags: string[], env: Record<string, string> }[]} */
  #members = []
  /** @type {Set<number>} */
  #frozen = new Set()

  /** @param {number} size */
  constructor(size) {
    super()
    this.ids = Array.from({ length: size }, (_, index) => index + 1)
    this.addresses = this.ids.map(() => `127.0.0.1:${freePort()}`)
    this.#peers = this.ids.map(() => `127.0.0.1:${freePort()}`)
    this.keys = join(this.folder, 'keys')
  }

  /** Starts a cluster, and waits until it serves. @param {number} [size] @param {string[]} [flags] */
  static async start(size = 3, flags = []) {
    const cluster = new Cluster(size)
    cluster.flags = flags
    cluster.#members = await launcher('form', { roost: [BINARY], keys: cluster.keys, peers: cluster.#peers })
    for (const id of cluster.ids) cluster.run(id)
    await cluster.ready()
    return cluster
  }

  /** @type {string[]} */
  flags = []

  #adminToken = ''

  /** @param {number} id */
  #data(id) {
    return join(this.folder, `node-${id}`)
  }

  /** @param {number} id */
  #settings(id) {
    const addresses = ['--listen', this.addresses[id - 1], '--peer-listen', this.#peers[id - 1]]
    return ['--data', this.#data(id), ...addresses, ...this.#members[id - 1].flags]
  }

  /** Starts a node. @param {number} id */
  run(id) {
    this.spawn(id, ['serve', ...this.#settings(id), ...this.flags], this.#members[id - 1].env)
  }

  /** Has a node stop in the middle of everything: it keeps its connections, and says nothing. @param {number} id */
  async freeze(id) {
    this.#frozen.add(id)
    await this.signal(id, 'SIGSTOP')
  }

  /** @param {number} id */
  async thaw(id) {
    this.#frozen.delete(id)
    await this.signal(id, 'SIGCONT')
  }

  /** Waits until all nodes that run serve. */
  async ready() {
    for (const id of this.running.keys()) await this.serves(id, [this.addresses[id - 1]])
  }

  /** Waits until the nodes that serve have all acknowledged writes. */
  async catchUp() {
    const ids = [...this.running.keys()].filter((id) => !this.#frozen.has(id))
    await Promise.all(ids.map((id) => isReady(this.addresses[id - 1])))
  }

  /** The number of the node that leads; 0 for none. */
  async leader() {
    const running = this.addresses.filter((_, index) => this.running.has(index + 1)).join()
    // It exits with an error where a node is down, and tells of the others all the same.
    const asked = execute(BINARY, ['status', '--json', '--keys', this.keys, '--addr', running])
    const { stdout } = await asked.catch((error) => error)
    /** @type {{ node: number, role?: string }[]} */
    const nodes = JSON.parse(stdout)
    return nodes.find(({ role }) => role === 'leader')?.node ?? 0
  }

  /** @param {string} user @param {string} [ttl] @param {string[]} flags such as `--backend` */
  token(user, ttl = '1h', ...flags) {
    return (
      execFileSync(BINARY, ['token', user, '--ttl', ttl, '--keys', this.keys, ...flags])
        .toString()
        .trim()
        .split('\n')
        .pop() ?? ''
    )
  }

  /**
   * Calls the first node's HTTP API as an administrator. A refusal is thrown with its `code`.
   * The call sees all earlier writes, and all nodes show its effect when it returns.
   * @param {string} method @param {string} path @param {object} [body]
   * @returns {Promise<any>}
   */
  async call(method, path, body) {
    this.#adminToken ||= execFileSync(BINARY, ['token', 'ops', '--admin', '--keys', this.keys]).toString()
    const authorization = `Bearer ${this.#adminToken.trim().split('\n').pop()}`
    const headers = { authorization, 'content-type': 'application/json' }
    if (this.ids.length > 1) await this.catchUp()
    const response = await new Promise((resolve, reject) =>
      request(`http://${this.addresses[0]}${path}`, { method, headers }, resolve)
        .on('error', reject)
        .end(JSON.stringify(body)),
    )
    const answer = JSON.parse((await text(response)) || '{}')
    if (answer.error) throw Object.assign(new Error(), answer.error)
    if (this.ids.length > 1 && method !== 'GET') await this.catchUp()
    return answer
  }

  /** Carries out an operation in a user's name, without a device. @param {string} user @param {string} operation @param {object} [fields] */
  act(user, operation, fields) {
    const path = `/v1/users/${user}/requests`
    return this.call('POST', path, { [operation]: { client_id: randomUUID(), ...fields } })
  }

  /** Waits until the newest rules are in force. */
  async upgraded() {
    const isNewest = (/** @type {any} */ { rules, knows_rules }) => rules === knows_rules
    await until('the newest rules', () => this.call('GET', '/v1/cluster').then(isNewest))
  }

  async backUp() {
    const to = join(this.folder, 'backups')
    await execute(BINARY, ['backup', to, '--keys', this.keys, '--addr', this.addresses[0]])
  }

  /** Replaces a cluster of one node by its backup. */
  async restore() {
    await this.kill(1)
    rmSync(this.#data(1), { recursive: true })
    await execute(BINARY, ['restore', join(this.folder, 'backups'), ...this.#settings(1)])
    this.run(1)
    await this.ready()
  }
}

/**
 * Asks again until the answer is yes.
 * @template T
 * @param {string} what
 * @param {() => T | Promise<T>} condition
 * @param {number} [deadline_ms]
 * @returns {Promise<NonNullable<T>>}
 */
export async function until(what, condition, deadline_ms = DEADLINE_MS) {
  for (const began = Date.now(); ;) {
    const asked = Date.now()
    const met = await condition()
    if (met) return met
    if (Date.now() - began > deadline_ms) throw new Error(`not within ${deadline_ms} ms: ${what}`)
    // A costly condition leaves half of the time to what it waits for.
    await new Promise((resolve) => setTimeout(resolve, Math.max(20, Date.now() - asked)))
  }
}

/** Repeats a check until it passes; throws its last failure. @param {() => Promise<void>} check */
export async function eventually(check) {
  /** @type {unknown} */
  let failure
  const passes = () =>
    check().then(
      () => true,
      (error) => {
        failure = error
      },
    )
  await until('the check passes', passes).catch(() => Promise.reject(failure))
}
