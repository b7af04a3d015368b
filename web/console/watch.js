// Polls every node's status and metrics every two seconds, and keeps the last five minutes of samples.
//
//   const watch = new ClusterMonitor(api)
//   const stop = watch.subscribe((cluster) => …)      now and after each round
//
// Polling pauses while the page is hidden. Each node is polled directly for its figures, but the nodes decide which of them
// are up. A proxy may pass each request to another node: its address is then asked once for each node, and every response
// counts for the node that it names. The results also steer the console's other requests to live nodes.

import { ownUrl } from '../shared/address.js'
import { ApiError } from './api.js'
import { collect, NO_ANSWER } from './findings.js'
import { increase, parse, toSample } from './metrics.js'

/**
 * A node's status: the fields of `GET /v1/cluster` that the console uses.
 * @typedef {{
 *   version: string, ready: boolean, node: number, role: string, leader: number | null, term: number,
 *   last_log: number | null, applied: number | null, committed: number | null, checkpoint: number | null,
 *   purged: number | null, removed?: string | null, connected_devices: number,
 *   peers: Record<string, { reached: boolean }>,
 *   warnings?: { code: string, message: string, action: string, unhealthy: boolean, name?: string }[],
 *   latency?: {
 *     expected_ms: number, sync_ms: number | null, avoids_leading: boolean, peers: Record<string, { round_trip_ms: number }>,
 *   },
 *   time?: { clock: string, ahead_ms: number },
 *   counts: { users: number, conversations: number, messages: number, references: number },
 *   tiers: { dirty_bytes: number, warm_bytes: number, cold_bytes: number },
 *   digest: { applied: number | null, value: string },
 *   nodes: Record<string, {
 *     peer_addr: string, client_addr: string, voter: boolean, replica?: boolean,
 *     matched?: { term: number, index: number } | null,
 *   }>,
 * }} NodeStatus
 *
 * @typedef {import('./metrics.js').Sample} Sample
 *
 * One node, as this browser knows it.
 * @typedef {object} Node
 * @property {number} id
 * @property {string} address for clients
 * @property {string} peer its address for the other nodes
 * @property {boolean} voter
 * @property {boolean} [replica] whether it never votes
 * @property {boolean} polled whether its first poll has finished
 * @property {boolean} up whether it has answered lately
 * @property {number} failures how many polls in a row were not answered
 * @property {number} [unready] how many polls in a row found it not ready
 * @property {boolean} reached whether the cluster reaches it, whatever this browser does
 * @property {NodeStatus} [view] its last reported status
 * @property {boolean} [isUnready] whether it cannot serve
 * @property {Sample[]} samples of its metrics, the oldest first
 * @property {number} [behind] its lag in log entries; unknown without a leader
 *
 * @typedef {object} Cluster
 * @property {Date} at
 * @property {Node[]} nodes sorted by ID
 * @property {Node} [leader]
 * @property {NodeStatus} [view] the status from the leader, or else from the node with the highest term
 * @property {number[]} sendRates messages per second at each poll, the newest last
 * @property {number} voters how many nodes have a vote
 * @property {number} needed the quorum size
 * @property {number} up how many voters are up
 * @property {boolean} isAvailable whether the cluster accepts writes
 * @property {boolean} [sends] whether sends work; undefined without a verdict
 * @property {import('./findings.js').Card[]} findings the worst first
 */

const POLL_MS = 2_000
const TIMEOUT_MS = 1_800
/** A node that cannot send first waits for an election. */
const VERDICT_TIMEOUT_MS = 20_000
/** The number of samples kept: five minutes. */
const MAX_SAMPLES = 150
/** After this many polls without an answer a node is not up. One slow poll is no outage. */
const MAX_FAILURES = 2
/** The same for a node that the others reach, since a proxy may pass it over. */
const MAX_PASSED_OVER = 6
/** How long a node's verdict counts while a proxy passes only others' on. */
const VERDICT_AGE_MS = 5_000
/** How many requests for each node may be needed to reach a certain one through a proxy. */
const ATTEMPTS_PER_NODE = 4

export class ClusterMonitor {
  /** @type {Map<number, Node>} */
  #nodes = new Map()
  /** The nodes that have answered at this page's own address. @type {Set<number>} */
  #behindOwn = new Set()
  /** @type {Cluster | undefined} */
  #cluster
  /** @type {number[]} */
  #rateHistory = []
  /** The latest verdict of each node. @type {Map<number, import('./findings.js').Report & { at: number }>} */
  #reports = new Map()
  /** The origins whose verdict is awaited. @type {Set<string>} */
  #judging = new Set()
  /** @type {Set<(cluster: Cluster) => void>} */
  #listeners = new Set()
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #timer

  /** @param {import('./api.js').Api} api */
  constructor(api) {
    this.api = api
    document.addEventListener('visibilitychange', () => !document.hidden && this.#poll())
    this.#poll()
  }

  /** @param {(cluster: Cluster) => void} listener @returns {() => void} */
  subscribe(listener) {
    this.#listeners.add(listener)
    if (this.#cluster) listener(this.#cluster)
    return () => void this.#listeners.delete(listener)
  }

  /** Polls immediately, such as after a change. */
  refresh() {
    return this.#poll()
  }

  /** Whether this page's address may lead to any node, so that the nodes' own addresses are not used. */
  get isShared() {
    const isOwn = (/** @type {Node} */ { address }) => address === location.host
    const isProxied = !this.api.otherOrigins.length && ![...this.#nodes.values()].some(isOwn)
    return this.#behindOwn.size > 1 || (isProxied && this.#nodes.size !== 1)
  }

  /** Asks all nodes, and returns the responses by their `node`. @param {string} path @returns {Promise<Map<number, any>>} */
  async fromEach(path) {
    const responses = await Promise.all(this.#origins().map((origin) => this.#try(origin, path)))
    return new Map(responses.filter(Boolean).map((response) => [response.node, response]))
  }

  /** Asks all nodes for a response that does not name its node. It fails unless one answers. @param {string} path @returns {Promise<any[]>} */
  async fromAll(path) {
    if (!this.#nodes.size) await this.#discover()
    const responses = await Promise.all(this.#origins().map((origin) => this.#try(origin, path)))
    return responses.some(Boolean) ? responses.filter(Boolean) : [await this.api.get(path)]
  }

  /** Asks the leader for what it knows best, or else any node. @param {string} path @returns {Promise<any>} */
  async fromLeader(path) {
    const leader = this.#cluster?.leader
    const direct = leader && !this.isShared && (await this.#try(this.#origin(leader), path))
    if (direct) return direct
    for (let left = this.isShared ? ATTEMPTS_PER_NODE * this.#nodes.size : 0; ; left--) {
      const response = await this.api.get(path)
      const wanted = response.called_by ?? response.leader ?? response.node
      if (left <= 1 || wanted === response.node || !this.#nodes.get(wanted)?.up) return response
    }
  }

  /** A POST that concerns one node. Any other node refuses it. @param {Node} node @param {string} path */
  async changeAt(node, path) {
    if (!this.isShared) return this.api.at(this.#origin(node), path, { method: 'POST' })
    for (let left = ATTEMPTS_PER_NODE * this.#nodes.size; left; left--)
      try {
        return await this.api.at('', `${path}?node=${node.id}`, { method: 'POST' })
      } catch (error) {
        if (!(error instanceof ApiError) || error.status !== 409) throw error
      }
    throw new ApiError('not_reached', '')
  }

  /** @param {Node} node */
  #origin({ id, address }) {
    return this.isShared || this.#behindOwn.has(id) ? '' : ownUrl('', address)
  }

  /** One origin for each node. */
  #origins() {
    return [...this.#nodes.values()].map((node) => this.#origin(node))
  }

  /** @param {string} origin @param {string} path @param {import('./api.js').Options} [options] */
  #try(origin, path, options) {
    return this.api.at(origin, path, { timeoutMs: TIMEOUT_MS, ...options }).catch(() => undefined)
  }

  async #poll() {
    clearTimeout(this.#timer)
    if (!this.#nodes.size) await this.#discover()
    const isFirstPoll = !this.#cluster
    if (this.isShared) await this.#pollShared()
    else
      await Promise.all(
        [...this.#nodes.values()].map(async (node) => {
          await this.#pollNode(node)
          // In the first round, publish each response at once instead of waiting for unreachable nodes.
          if (isFirstPoll) this.#publish()
        }),
      )
    this.#publish()
    clearTimeout(this.#timer)
    if (!document.hidden) this.#timer = setTimeout(() => this.#poll(), POLL_MS)
  }

  /** Discovers the cluster's members from the first node that responds. */
  async #discover() {
    for (const origin of ['', ...this.api.otherOrigins, '']) {
      const view = await this.#fetchStatus(origin)
      if (view) return this.#updateMembers(view)
    }
  }

  /** @param {string} origin @returns {Promise<NodeStatus | undefined>} */
  async #fetchStatus(origin) {
    const view = await this.#try(origin, '/v1/cluster')
    if (view && !origin) this.#behindOwn.add(view.node)
    return view
  }

  /** @param {Node} node */
  async #pollNode(node) {
    const origin = this.#origin(node)
    const [view, metrics, readiness] = await Promise.all([
      this.#fetchStatus(origin),
      this.#try(origin, '/metrics', { as: 'text' }),
      this.#try(origin, '/readyz'),
    ])
    const own = view?.node === node.id ? view : undefined
    this.#note(node, own, Boolean(readiness), MAX_FAILURES)
    // The node behind this page's address may have changed between the two requests.
    const sample = own && metrics && toSample(parse(metrics))
    if (sample && (sample.node ?? node.id) === node.id) addSample(node, sample)
    void this.#fetchVerdicts([origin], node)
  }

  /** Requests of one kind go together, so that a proxy that takes turns passes one to each node. */
  async #pollShared() {
    const origins = this.#origins()
    const views = await Promise.all(origins.map((origin) => this.#fetchStatus(origin)))
    for (const node of this.#nodes.values()) {
      const own = views.find((view) => view?.node === node.id)
      const isReached = views.some((view) => view?.peers[node.id]?.reached)
      this.#note(node, own, true, isReached ? MAX_PASSED_OVER : MAX_FAILURES)
    }
    if (!views.some(Boolean)) return
    const texts = await Promise.all(origins.map((origin) => this.#try(origin, '/metrics', { as: 'text' })))
    const samples = texts.filter(Boolean).map((text) => toSample(parse(text)))
    for (const node of this.#nodes.values()) {
      const sample = samples.find((sample) => sample.node === node.id)
      if (sample) addSample(node, sample)
    }
    void this.#fetchVerdicts(origins)
  }

  /** Records the result of a poll. @param {Node} node @param {NodeStatus | undefined} view @param {boolean} isReady @param {number} maxFailures */
  #note(node, view, isReady, maxFailures) {
    node.polled = true
    node.failures = view ? 0 : node.failures + 1
    const wasUp = node.up
    node.up = Boolean(view) || (wasUp && node.failures < maxFailures)
    if (wasUp && !node.up) this.#reports.delete(node.id)
    if (!view) return
    node.view = view
    node.unready = isReady ? 0 : (node.unready ?? 0) + 1
    node.isUnready = !view.ready || node.unready >= MAX_FAILURES
  }

  /** Fetches verdicts beside the polls, since they can take seconds. @param {string[]} origins @param {Node} [asked] unless a proxy chooses */
  async #fetchVerdicts(origins, asked) {
    if (this.#judging.has(origins[0])) return
    this.#judging.add(origins[0])
    const timeoutMs = asked?.up === false ? TIMEOUT_MS : VERDICT_TIMEOUT_MS
    /** @param {string} origin */
    const fetchOne = async (origin) => {
      /** @type {import('./findings.js').Verdict | undefined} */
      const verdict = await this.#try(origin, '/v1/cluster/verdict', { timeoutMs })
      if (!verdict) return asked && this.#reports.delete(asked.id)
      const id = verdict.evidence?.node ?? asked?.id ?? verdict.node ?? 0
      const node = this.#nodes.get(id)
      this.#reports.set(id, {
        node: id,
        verdict,
        warnings: node?.up ? node.view?.warnings : [],
        at: Date.now(),
      })
      if (!asked)
        for (const [other, { at }] of this.#reports)
          if (Date.now() - at > VERDICT_AGE_MS) this.#reports.delete(other)
      if (this.#cluster && this.#cluster.sends === undefined) this.#publish()
    }
    await Promise.all(origins.map(fetchOne))
    this.#judging.delete(origins[0])
  }

  /** @param {NodeStatus} view a node's status, which lists the members */
  #updateMembers(view) {
    for (const id of this.#nodes.keys())
      if (!(id in view.nodes) && (this.isShared || !this.#behindOwn.has(id))) this.#nodes.delete(id)
    for (const [text, { client_addr: address, peer_addr: peer, voter, replica }] of Object.entries(
      view.nodes,
    )) {
      const id = Number(text)
      const node = this.#nodes.get(id) ?? {
        id,
        polled: false,
        up: false,
        reached: false,
        failures: 0,
        samples: [],
        address,
        peer,
        voter,
      }
      this.#nodes.set(id, Object.assign(node, { address, peer, voter, replica }))
    }
  }

  #publish() {
    const answering = [...this.#nodes.values()].filter((node) => node.up && node.view)
    const members = answering.filter(({ view }) => !view?.removed)
    const newest = members.sort((a, b) => (b.view?.term ?? 0) - (a.view?.term ?? 0))
    // A partitioned node may still claim leadership in an older term.
    const leader = newest.find(({ view }) => view?.role === 'leader' && view.leader === view.node)
    const view = (leader ?? newest[0])?.view
    if (view) this.#updateMembers(view)
    const nodes = [...this.#nodes.values()].sort((a, b) => a.id - b.id)
    for (const node of nodes) {
      updateLag(node, leader?.view)
      node.reached = view ? (view.peers[node.id]?.reached ?? true) : false
    }
    for (const id of this.#reports.keys()) if (!this.#nodes.has(id)) this.#reports.delete(id)
    const { sends, cards } = collect([...this.#reports.values()])
    const isSilent = sends === undefined && nodes.every((node) => node.polled && !node.up)
    this.#rateHistory = [...this.#rateHistory, totalSendRate(nodes)].slice(-MAX_SAMPLES)
    const voters = nodes.filter((node) => node.voter)
    const needed = Math.floor(voters.length / 2) + 1
    this.#cluster = {
      at: new Date(),
      nodes,
      leader,
      view,
      sendRates: this.#rateHistory,
      voters: voters.length,
      needed,
      up: voters.filter((node) => node.reached || !node.polled).length,
      isAvailable: members.some((node) => node.view?.leader != null && !node.isUnready),
      sends,
      findings: isSilent ? [NO_ANSWER] : cards,
    }
    const silent = this.isShared ? [] : nodes.filter((node) => node.polled && !node.up)
    this.api.steer({
      isAvailable: this.#cluster.isAvailable || nodes.some((node) => !node.polled),
      isHeard: answering.length > 0,
      isShared: this.isShared,
      unreachable: new Set(silent.map((node) => this.#origin(node))),
    })
    for (const listener of this.#listeners) listener(this.#cluster)
  }
}

/** @param {Node} node @param {Sample} sample */
function addSample(node, sample) {
  node.samples = [...node.samples.slice(1 - MAX_SAMPLES), sample]
}

/**
 * Computes a node's lag: the entries not yet replicated to it, plus those it has not applied. Each difference comes
 * from a single response, so that its two indexes are from the same moment.
 * @param {Node} node @param {NodeStatus | undefined} leader
 */
function updateLag(node, leader) {
  const matched = leader?.nodes[node.id]?.matched?.index
  const missing = leader && matched !== undefined ? (leader.last_log ?? 0) - matched : undefined
  const unapplied = node.up && node.view ? (node.view.last_log ?? 0) - (node.view.applied ?? 0) : 0
  node.behind = missing === undefined ? undefined : Math.max(0, missing) + Math.max(0, unapplied)
}

/** The cluster-wide rate of sent messages per second since the previous poll. @param {Node[]} nodes */
function totalSendRate(nodes) {
  const rates = nodes.map(({ up, samples }) => {
    const [before, after] = samples.slice(-2)
    return up && after ? (increase(before, after, 'sent_total') * 1000) / (after.at - before.at) : 0
  })
  return rates.reduce((sum, rate) => sum + rate, 0)
}
