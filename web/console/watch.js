// Polls every node's status and metrics every two seconds, and keeps the last five minutes of samples.
//
//   const watch = new Watch(api)
//   const stop = watch.subscribe((cluster) => …)      now and after each round
//
// Polling pauses while the page is hidden. Each node is polled directly, since this browser may reach a node that its
// peers cannot, and vice versa. The results also steer the console's other requests to live nodes.

import { grown, parse, reading } from './metrics.js'

/**
 * What a node answers to `GET /v1/cluster`, as far as the console reads it.
 * @typedef {{
 *   version: string, ready: boolean, node: number, role: string, leader: number | null, term: number,
 *   last_log: number | null, applied: number | null, committed: number | null, checkpoint: number | null,
 *   purged: number | null, removed?: string | null, alarm?: string | null, room?: { used: number, most: number } | null, connected_devices: number,
 *   backups?: { state: string, reason: string | null } | null,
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
 * }} View
 *
 * @typedef {import('./metrics.js').Reading} Reading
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
 * @property {boolean} asked whether its first poll has finished
 * @property {boolean} up whether it answered the last time it was asked
 * @property {boolean} heard unreachable from this browser, but still replicating from the leader
 * @property {View} [view] what it answered last
 * @property {string} [why] why it can't serve, in its words; empty if it can
 * @property {Reading[]} readings of its metrics, the oldest first
 * @property {number} [behind] entries of the log that it still has to apply; unknown without a leader
 * @property {number} [matched_when_lost] its match index when it stopped answering
 *
 * @typedef {object} Cluster
 * @property {Date} at
 * @property {Node[]} nodes by their numbers
 * @property {Node} [leader]
 * @property {View} [view] the newest
 * @property {number[]} flow messages a second in each round, the newest last
 * @property {number} voters how many nodes have a vote
 * @property {number} needed the quorum size
 * @property {number} up how many voters are up
 * @property {boolean} serves whether the cluster accepts writes
 * @property {Webhook[]} [webhooks] unknown until a node has told
 */

const POLL_MS = 2_000
const TIMEOUT_MS = 1_800
/** Rounds that are kept: five minutes. */
const KEPT = 150

export class Watch {
  /** @type {Map<number, Node>} */
  #nodes = new Map()
  /** The node that this page comes from: reached through the page's own address, also behind a proxy. */
  #home = 0
  /** @type {Cluster | undefined} */
  #cluster
  /** @type {number[]} */
  #flow = []
  /** @type {Webhook[] | undefined} */
  #webhooks
  /** @type {Set<(cluster: Cluster) => void>} */
  #listeners = new Set()
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #timer

  /** @param {import('./api.js').Api} api @param {string[]} addresses where nodes may be */
  constructor(api, addresses) {
    this.api = api
    this.addresses = addresses
    document.addEventListener('visibilitychange', () => !document.hidden && this.#round())
    this.#round()
  }

  /** @param {(cluster: Cluster) => void} listener @returns {() => void} */
  subscribe(listener) {
    this.#listeners.add(listener)
    if (this.#cluster) listener(this.#cluster)
    return () => void this.#listeners.delete(listener)
  }

  /** Polls immediately, such as after a change. */
  look() {
    return this.#round()
  }

  /** A request that concerns one node. @param {Node} node @param {string} path @param {'GET' | 'POST'} [method] */
  at(node, path, method = 'GET') {
    return this.api.at(this.#origin(node), path, { method })
  }

  async #round() {
    clearTimeout(this.#timer)
    this.#timer = undefined
    if (!this.#nodes.size) await this.#find()
    const begins = !this.#cluster
    await Promise.all(
      [...this.#nodes.values()].map(async (node) => {
        await this.#ask(node)
        node.asked = true
        // In the first round, publish each response at once instead of waiting for unreachable nodes.
        if (begins) this.#conclude()
      }),
    )
    this.#webhooks = (await this.#fetchWebhooks()) ?? this.#webhooks
    this.#conclude()
    clearTimeout(this.#timer)
    if (!document.hidden) this.#timer = setTimeout(() => this.#round(), POLL_MS)
  }

  /** @param {Node} node */
  #origin(node) {
    return node.id === this.#home ? '' : `${location.protocol}//${node.address}`
  }

  /** Discovers the cluster's members from the first node that responds. */
  async #find() {
    const others = this.addresses.map((address) => `${location.protocol}//${address}`)
    for (const origin of ['', ...others]) {
      const view = await this.#view(origin)
      if (!view) continue
      if (!origin) this.#home = view.node
      return this.#members(view)
    }
  }

  /** @param {string} origin @returns {Promise<View | undefined>} */
  #view(origin) {
    return this.api.at(origin, '/v1/cluster', { timeoutMs: TIMEOUT_MS }).catch(() => undefined)
  }

  /** @param {Node} node */
  async #ask(node) {
    const origin = this.#origin(node)
    const options = { timeoutMs: TIMEOUT_MS, text: true }
    const [view, metrics, ready] = await Promise.all([
      this.#view(origin),
      this.api.at(origin, '/metrics', options).catch(() => ''),
      this.api.at(origin, '/readyz', options).then(
        () => '',
        (error) => error.message || error.code,
      ),
    ])
    // A different node may now be serving this page's address.
    node.up = view?.node === node.id
    if (!view || !node.up) return
    node.view = view
    node.why = ready
    if (metrics) node.readings = [...node.readings.slice(1 - KEPT), reading(parse(metrics))]
  }

  /** Fetches the webhooks' status from the node that delivers them, usually the leader, or else from any other. */
  async #fetchWebhooks() {
    /** @type {Webhook[] | undefined} */
    let found
    const able = [...this.#nodes.values()].filter((node) => node.up && !node.why)
    for (const node of able.sort((a, b) => leads(b) - leads(a))) {
      const options = { timeoutMs: TIMEOUT_MS }
      const told = await this.api.at(this.#origin(node), '/v1/webhooks', options).catch(() => undefined)
      if (told && told.called_by === told.node) return told.webhooks
      found ??= told?.webhooks
    }
    return found
  }

  /** @param {View} view who belongs to the cluster, as one of its nodes says */
  #members(view) {
    for (const id of this.#nodes.keys()) if (!(id in view.nodes) && id !== this.#home) this.#nodes.delete(id)
    for (const [text, { client_addr: address, peer_addr: peer, voter, replica }] of Object.entries(
      view.nodes,
    )) {
      const id = Number(text)
      const node = this.#nodes.get(id) ?? {
        id,
        asked: false,
        up: false,
        heard: false,
        readings: [],
        address,
        peer,
        voter,
      }
      this.#nodes.set(id, Object.assign(node, { address, peer, voter, replica }))
    }
  }

  #conclude() {
    const answering = [...this.#nodes.values()].filter((node) => node.up && node.view)
    const members = answering.filter(({ view }) => !view?.removed)
    const newest = members.sort((a, b) => (b.view?.term ?? 0) - (a.view?.term ?? 0))
    // A partitioned node may still claim leadership in an older term.
    const leader = newest.find(({ view }) => view?.role === 'leader' && view.leader === view.node)
    const view = (leader ?? newest[0])?.view
    if (view) this.#members(view)
    const nodes = [...this.#nodes.values()].sort((a, b) => a.id - b.id)
    for (const node of nodes) measure(node, leader?.view)
    this.#flow = [...this.#flow, flow(nodes)].slice(-KEPT)
    const voters = nodes.filter((node) => node.voter)
    const needed = Math.floor(voters.length / 2) + 1
    this.#cluster = {
      at: new Date(),
      nodes,
      leader,
      view,
      flow: this.#flow,
      voters: voters.length,
      needed,
      up: voters.filter((node) => node.up || node.heard || !node.asked).length,
      serves: members.some((node) => node.view?.leader != null && !node.why),
      webhooks: this.#webhooks,
    }
    this.api.serves = this.#cluster.serves || nodes.some((node) => !node.asked)
    this.api.away = new Set(nodes.filter((node) => node.asked && !node.up).map((node) => this.#origin(node)))
    for (const listener of this.#listeners) listener(this.#cluster)
  }
}

/** @param {Node} node */
const leads = ({ view }) => Number(view?.role === 'leader')

/**
 * Computes a node's lag: the entries not yet replicated to it, plus those it has not applied. Each difference comes
 * from a single response, so that its two indexes are from the same moment.
 * @param {Node} node @param {View | undefined} leader
 */
function measure(node, leader) {
  const matched = leader?.nodes[node.id]?.matched?.index
  const missing = leader && matched !== undefined ? (leader.last_log ?? 0) - matched : undefined
  const waiting = node.up && node.view ? (node.view.last_log ?? 0) - (node.view.applied ?? 0) : 0
  node.behind = missing === undefined ? undefined : Math.max(0, missing) + Math.max(0, waiting)
  if (node.up) node.matched_when_lost = undefined
  else node.matched_when_lost ??= matched
  node.heard = !node.up && matched !== undefined && matched > (node.matched_when_lost ?? matched)
}

/** The cluster-wide rate of sent messages per second since the previous poll. @param {Node[]} nodes */
function flow(nodes) {
  const rates = nodes.map(({ up, readings }) => {
    const [before, after] = readings.slice(-2)
    return up && after ? (grown(before, after, 'sent_total') * 1000) / (after.at - before.at) : 0
  })
  return rates.reduce((sum, rate) => sum + rate, 0)
}
