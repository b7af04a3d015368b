// Polls every node's status and metrics every two seconds, and keeps the last five minutes of samples.
//
//   const watch = new ClusterMonitor(api)
//   const stop = watch.subscribe((cluster) => …)      now and after each round
//
// Polling pauses while the page is hidden. Each node is polled directly for its figures, but the nodes decide which of them
// are up: behind a proxy, this browser reaches only one. The results also steer the console's other requests to live nodes.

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
 * @typedef {{
 *   id: string, url: string, user: string | null, kinds: string[], paused: string | null, lag: number,
 *   calls: { taken: number, failed: number }, last_error: string | null, next_try_ms: number | null,
 *   dropped?: { count: number, last: string, at_ms: number } | null,
 * }} Webhook
 *
 * One node, as this browser knows it.
 * @typedef {object} Node
 * @property {number} id
 * @property {string} address for clients
 * @property {string} peer its address for the other nodes
 * @property {boolean} voter
 * @property {boolean} [replica] whether it never votes
 * @property {boolean} polled whether its first poll has finished
 * @property {boolean} up whether one of the last two polls succeeded
 * @property {number} [failures] how many polls in a row were not answered
 * @property {number} [unready] how many polls in a row found it not ready
 * @property {boolean} reached whether the cluster reaches it, whatever this browser does
 * @property {NodeStatus} [view] its last reported status
 * @property {string} [readyError] its `/readyz` error; empty if it is ready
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
 * @property {Webhook[]} [webhooks] undefined until first fetched
 */

const POLL_MS = 2_000
const TIMEOUT_MS = 1_800
/** A node that cannot send first waits for an election. */
const VERDICT_TIMEOUT_MS = 20_000
/** The number of samples kept: five minutes. */
const MAX_SAMPLES = 150

export class ClusterMonitor {
  /** @type {Map<number, Node>} */
  #nodes = new Map()
  /** The node that this page comes from: reached through the page's own address, also behind a proxy. */
  #originNode = 0
  /** @type {Cluster | undefined} */
  #cluster
  /** @type {number[]} */
  #rateHistory = []
  /** @type {Webhook[] | undefined} */
  #webhooks
  /** The latest verdict from each origin. @type {Map<string, import('./findings.js').Report>} */
  #reports = new Map()
  /** The origins whose verdict is awaited. @type {Set<string>} */
  #judging = new Set()
  /** @type {Set<(cluster: Cluster) => void>} */
  #listeners = new Set()
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #timer

  /** @param {import('./api.js').Api} api @param {string[]} addresses seed addresses for discovery */
  constructor(api, addresses) {
    this.api = api
    this.addresses = addresses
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

  /** A request that concerns one node. @param {Node} node @param {string} path @param {'GET' | 'POST'} [method] */
  at(node, path, method = 'GET') {
    return this.api.at(this.#origin(node), path, { method })
  }

  async #poll() {
    clearTimeout(this.#timer)
    this.#timer = undefined
    if (!this.#nodes.size) await this.#discover()
    const isFirstPoll = !this.#cluster
    await Promise.all(
      [...this.#nodes.values()].map(async (node) => {
        await this.#pollNode(node)
        node.polled = true
        void this.#fetchVerdict(node)
        // In the first round, publish each response at once instead of waiting for unreachable nodes.
        if (isFirstPoll) this.#publish()
      }),
    )
    this.#webhooks = (await this.#fetchWebhooks()) ?? this.#webhooks
    this.#publish()
    clearTimeout(this.#timer)
    if (!document.hidden) this.#timer = setTimeout(() => this.#poll(), POLL_MS)
  }

  /** Fetches a verdict beside the polls, since it can take seconds. @param {Node} node */
  async #fetchVerdict(node) {
    const origin = this.#origin(node)
    if (this.#judging.has(origin)) return
    this.#judging.add(origin)
    const timeoutMs = node.up ? VERDICT_TIMEOUT_MS : TIMEOUT_MS
    /** @type {import('./findings.js').Verdict | undefined} */
    const verdict = await this.api.at(origin, '/v1/cluster/verdict', { timeoutMs }).catch(() => undefined)
    this.#judging.delete(origin)
    const warnings = node.up ? node.view?.warnings : []
    if (verdict) this.#reports.set(origin, { node: verdict.evidence?.node ?? node.id, verdict, warnings })
    else this.#reports.delete(origin)
    if (verdict && this.#cluster && this.#cluster.sends === undefined) this.#publish()
  }

  /** @param {Node} node */
  #origin(node) {
    return node.id === this.#originNode ? '' : `${location.protocol}//${node.address}`
  }

  /** Discovers the cluster's members from the first node that responds. */
  async #discover() {
    const others = this.addresses.map((address) => `${location.protocol}//${address}`)
    for (const origin of ['', ...others]) {
      const view = await this.#fetchStatus(origin)
      if (!view) continue
      if (!origin) this.#originNode = view.node
      return this.#updateMembers(view)
    }
  }

  /** @param {string} origin @returns {Promise<NodeStatus | undefined>} */
  #fetchStatus(origin) {
    return this.api.at(origin, '/v1/cluster', { timeoutMs: TIMEOUT_MS }).catch(() => undefined)
  }

  /** @param {Node} node */
  async #pollNode(node) {
    const origin = this.#origin(node)
    const options = { timeoutMs: TIMEOUT_MS, text: true }
    const [view, metrics, readyError] = await Promise.all([
      this.#fetchStatus(origin),
      this.api.at(origin, '/metrics', options).catch(() => ''),
      this.api.at(origin, '/readyz', options).then(
        () => '',
        (error) => error.message || error.code,
      ),
    ])
    const answers = view?.node === node.id
    // A proxy may now pass this page's address to another node.
    const successor = !origin && view && !answers && this.#nodes.get(view.node)
    if (successor) {
      this.#originNode = successor.id
      Object.assign(successor, { view, up: true, failures: 0 })
    }
    // One slow poll is no outage.
    node.failures = answers ? 0 : (node.failures ?? 0) + 1
    const wasUp = node.up
    node.up = answers || (node.up && !view && node.failures < 2)
    if (wasUp && !node.up && !successor) this.#reports.delete(origin)
    if (!view || !answers) return
    node.view = view
    node.unready = readyError ? (node.unready ?? 0) + 1 : 0
    node.readyError = view.ready && node.unready < 2 ? '' : readyError
    if (metrics) node.samples = [...node.samples.slice(1 - MAX_SAMPLES), toSample(parse(metrics))]
  }

  /** Fetches the webhooks' status from the node that delivers them, usually the leader, or else from any other. */
  async #fetchWebhooks() {
    /** @type {Webhook[] | undefined} */
    let found
    const readyNodes = [...this.#nodes.values()].filter((node) => node.up && !node.readyError)
    for (const node of readyNodes.sort((a, b) => leaderRank(b) - leaderRank(a))) {
      const options = { timeoutMs: TIMEOUT_MS }
      const response = await this.api.at(this.#origin(node), '/v1/webhooks', options).catch(() => undefined)
      if (response && response.called_by === response.node) return response.webhooks
      found ??= response?.webhooks
    }
    return found
  }

  /** @param {NodeStatus} view a node's status, which lists the members */
  #updateMembers(view) {
    for (const id of this.#nodes.keys())
      if (!(id in view.nodes) && id !== this.#originNode) this.#nodes.delete(id)
    for (const [text, { client_addr: address, peer_addr: peer, voter, replica }] of Object.entries(
      view.nodes,
    )) {
      const id = Number(text)
      const node = this.#nodes.get(id) ?? {
        id,
        polled: false,
        up: false,
        reached: false,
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
    const origins = new Set(nodes.map((node) => this.#origin(node)))
    for (const origin of this.#reports.keys()) if (!origins.has(origin)) this.#reports.delete(origin)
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
      isAvailable: members.some((node) => node.view?.leader != null && !node.readyError),
      sends,
      findings: isSilent ? [NO_ANSWER] : cards,
      webhooks: this.#webhooks,
    }
    this.api.isAvailable = this.#cluster.isAvailable || nodes.some((node) => !node.polled)
    this.api.unreachable = new Set(
      nodes.filter((node) => node.polled && !node.up).map((node) => this.#origin(node)),
    )
    for (const listener of this.#listeners) listener(this.#cluster)
  }
}

/** @param {Node} node */
const leaderRank = ({ view }) => Number(view?.role === 'leader')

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
