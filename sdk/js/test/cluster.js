// Starts real nodes on loopback for all JavaScript tests. They end with this program at the latest.
//
// ROOST_BINARY names the program, by default this repository's release build; ROOST_TEST_PORT the
// first port.

import { execFile, execFileSync, spawn } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { closeSync, existsSync, mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs'
import { request } from 'node:http'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { text } from 'node:stream/consumers'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'

/** The first of 90 ports, below those that systems give to outgoing connections. */
export const PORT = Number(process.env.ROOST_TEST_PORT ?? 30_000)

/** Whether tests have their full size and all variants, as in `tests/sdk/check --all`. */
export const ALL = Boolean(process.env.ROOST_TEST_ALL)

/** All variants of a test, or only the first. @template T @param {T[]} all */
export const variants = (all) => (ALL ? all : all.slice(0, 1))

/** Declares a slow test of a kind that a default test covers. @param {string} name @param {(test: import('node:test').TestContext) => Promise<void>} run */
export function nightly(name, run) {
  if (ALL) test(name, run)
}

const BINARY = resolve(
  process.env.ROOST_BINARY ?? fileURLToPath(new URL('../../../target/release/roost', import.meta.url)),
)
if (!existsSync(BINARY))
  throw new Error(`there is no ${BINARY}: build it with \`cargo build --release\`, or set ROOST_BINARY`)

const execute = promisify(execFile)

/** Processes of the server, with their data and logs in a temporary folder. */
class Processes {
  folder = mkdtempSync(join(tmpdir(), 'roost-js-'))
  /** @protected @type {Map<number, import('node:child_process').ChildProcess>} */
  running = new Map()

  /** @param {number} id */
  #log(id) {
    return join(this.folder, `${id}.log`)
  }

  /** @protected @param {number} id @param {string[]} command */
  spawn(id, command) {
    const log = openSync(this.#log(id), 'a')
    const child = spawn(BINARY, command, { cwd: this.folder, stdio: ['pipe', log, log] })
    closeSync(log)
    const kill = () => child.kill('SIGKILL')
    process.once('exit', kill)
    child.once('exit', () => process.off('exit', kill))
    this.running.set(id, child)
  }

  /** Adds a process's log to a failure to start. @protected @param {number} id @param {Promise<unknown>} ready */
  async started(id, ready) {
    await ready.catch((cause) => {
      throw new Error(`the server did not start: ${readFileSync(this.#log(id), 'utf8')}`, { cause })
    })
  }

  /** Ends a process, and waits until it has exited. @param {number} id @param {NodeJS.Signals} [signal] */
  async kill(id, signal = 'SIGKILL') {
    const child = this.running.get(id)
    this.running.delete(id)
    if (child?.kill(signal)) await once(child, 'exit')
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

  /** Starts it, and waits until it serves. @param {number} from the first port to try @param {number} size */
  async start(from, size) {
    const ports = await freePorts(from, size)
    this.addresses = ports.map((port) => `127.0.0.1:${port}`)
    this.spawn(0, ['dev', '--nodes', String(size), '--port', String(ports[0]), ...this.#data])
    try {
      await this.started(0, this.run('wait', '--timeout', '60s'))
    } catch (error) {
      await this.stop()
      throw error
    }
    return this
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
  /** @param {number} port the first of its ports @param {number} size */
  constructor(port, size) {
    super()
    this.port = port
    this.ids = Array.from({ length: size }, (_, index) => index + 1)
    this.addresses = this.ids.map((id) => `127.0.0.1:${port + 2 * id}`)
    this.peers = this.ids.map((id) => `${id}=127.0.0.1:${port + 2 * id + 1}`).join()
    this.keys = join(this.folder, 'keys')
  }

  /** Starts a cluster, and waits until it serves. @param {number} [offset] of its ports @param {number} [size] @param {string[]} [flags] */
  static async start(offset = 0, size = 3, flags = []) {
    const cluster = new Cluster(PORT + offset, size)
    cluster.flags = flags
    execFileSync(BINARY, ['keys', 'init', '--out', cluster.keys, '--nodes', cluster.peers])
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
    const settings = {
      data: this.#data(id),
      keys: this.keys,
      'node-id': id,
      listen: `127.0.0.1:${this.port + 2 * id}`,
      'peer-listen': `127.0.0.1:${this.port + 2 * id + 1}`,
      peers: this.peers,
    }
    return Object.entries(settings).flatMap(([name, value]) => [`--${name}`, String(value)])
  }

  /** Starts a node. @param {number} id */
  run(id) {
    this.spawn(id, ['serve', '--stop-on-stdin-eof', ...this.#settings(id), ...this.flags])
  }

  /** Has a node stop in the middle of everything: it keeps its connections, and says nothing. @param {number} id */
  async freeze(id) {
    const node = this.running.get(id)
    node?.kill('SIGSTOP')
    await until('it stands still', () => readFileSync(`/proc/${node?.pid}/stat`, 'utf8').includes(') T '))
  }

  /** @param {number} id */
  thaw(id) {
    this.running.get(id)?.kill('SIGCONT')
  }

  /** Waits until all nodes that run serve. */
  async ready() {
    for (const id of this.running.keys()) {
      const serves = () =>
        fetch(`http://${this.addresses[id - 1]}/readyz`).then(
          ({ ok }) => ok,
          () => false,
        )
      await this.started(id, until(`node ${id} serves`, serves))
    }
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
   * @param {string} method @param {string} path @param {object} [body]
   * @returns {Promise<any>}
   */
  async call(method, path, body) {
    this.#adminToken ||= execFileSync(BINARY, ['token', 'ops', '--admin', '--keys', this.keys]).toString()
    const authorization = `Bearer ${this.#adminToken.trim().split('\n').pop()}`
    const headers = { authorization, 'content-type': 'application/json' }
    const response = await new Promise((resolve, reject) =>
      request(`http://${this.addresses[0]}${path}`, { method, headers }, resolve)
        .on('error', reject)
        .end(JSON.stringify(body)),
    )
    const answer = JSON.parse((await text(response)) || '{}')
    if (answer.error) throw Object.assign(new Error(), answer.error)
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

/** Free client ports for `roost dev`: ten apart, each followed by a peer port. @param {number} from @param {number} size */
async function freePorts(from, size) {
  for (let block = 0; block < 20; block++) {
    const ports = Array.from({ length: size }, (_, index) => from + 10 * (block * size + index))
    const free = await Promise.all(ports.flatMap((port) => [isFree(port), isFree(port + 1)]))
    if (free.every(Boolean)) return ports
  }
  throw new Error(`no free ports from ${from} on`)
}

/** @param {number} port @returns {Promise<boolean>} */
const isFree = (port) =>
  new Promise((resolve) => {
    const server = createServer()
    server.once('error', () => resolve(false))
    server.listen(port, '127.0.0.1', () => server.close(() => resolve(true)))
  })

/**
 * Asks again until the answer is yes.
 * @template T
 * @param {string} what
 * @param {() => T | Promise<T>} condition
 * @param {number} [deadline_ms]
 * @returns {Promise<NonNullable<T>>}
 */
export async function until(what, condition, deadline_ms = 30_000) {
  for (const began = Date.now(); ; ) {
    const met = await condition()
    if (met) return met
    if (Date.now() - began > deadline_ms) throw new Error(`not within ${deadline_ms} ms: ${what}`)
    await new Promise((resolve) => setTimeout(resolve, 20))
  }
}
