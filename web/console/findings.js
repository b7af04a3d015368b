// Diagnoses current and impending cluster problems ("findings") from the nodes' status and metrics.
//
// A finding's `kind` selects its texts in words-findings.js, and its `values` fill their placeholders. The worst come
// first.

import { increase, rate } from './metrics.js'

/** @typedef {import('./watch.js').Cluster} Cluster */
/** @typedef {import('./watch.js').Node} Node */
/** @typedef {keyof typeof import('./words-findings.js').FINDINGS} Kind */

/**
 * @typedef {{ kind: Kind, level: 'bad' | 'warn' | 'info', values: Record<string, string | number> }} Finding
 */

/** The replication lag, in log entries, that causes a warning. A busy cluster writes thousands a second. */
const LAG_WARNING_ENTRIES = 20_000
/** The fractions of free disk space below which a finding is a warning, and urgent. */
const DISK_WARNING_FRACTION = 0.1
const DISK_URGENT_FRACTION = 0.03
/** The free fraction of a node's storage limit below which the node itself warns. */
const LOW_CAPACITY = 0.2
/** How many metric samples count as recent: half a minute. */
const RECENT_SAMPLES = 15

/** The verdicts that can hold while all nodes are ready. */
const WHILE_READY = ['disk_full', 'store_corrupt', 'clock_behind']

const ORDER = { bad: 0, warn: 1, info: 2 }

/** @param {Cluster} cluster @returns {Finding[]} */
export function findings(cluster) {
  const found = [...clusterFindings(cluster), ...cluster.nodes.flatMap((node) => nodeFindings(node, cluster))]
  return found.sort((a, b) => ORDER[a.level] - ORDER[b.level])
}

/** @param {Cluster} cluster @returns {Finding[]} */
function clusterFindings({ nodes, isAvailable, up, voters, needed, view, verdict, webhooks = [] }) {
  /** @type {Finding[]} */
  const found = []
  const isWell = isAvailable && nodes.every((node) => node.up && !node.readyError)
  // A verdict is a few seconds old, so one about nodes that have since returned is not shown.
  const shown = verdict?.next && (!isWell || WHILE_READY.includes(verdict.code)) ? verdict : undefined
  if (shown) {
    const { sends, reason, advice, next, node } = shown
    found.push({
      kind: sends ? 'degraded' : 'verdict',
      level: sends ? 'warn' : 'bad',
      values: { reason, advice, next: next ?? '', node: node ?? '' },
    })
  }
  const isExplained = shown?.sends === false
  if (!isExplained && nodes.every((node) => node.polled && !node.up))
    return [{ kind: 'nobody', level: 'bad', values: {} }]
  if (!isExplained && !isAvailable && view)
    found.push({ kind: up < needed ? 'majority' : 'election', level: 'bad', values: { up, voters, needed } })
  const alarm = nodes.find((node) => node.up && node.view?.alarm)?.view?.alarm
  if (alarm) found.push({ kind: 'alarm', level: 'bad', values: { alarm } })
  const backups = view?.backups
  const why = backups?.reason ?? ''
  if (backups?.state === 'failing') found.push({ kind: 'backupsFail', level: 'bad', values: { why } })
  if (backups?.state === 'pending') found.push({ kind: 'noBackupYet', level: 'info', values: { why } })
  if (backups?.state === 'paused') found.push({ kind: 'backupsPaused', level: 'info', values: { why } })
  const versions = [...new Set(nodes.flatMap((node) => (node.up && node.view ? [node.view.version] : [])))]
  if (versions.length > 1)
    found.push({ kind: 'versions', level: 'info', values: { versions: versions.sort().join(', ') } })
  if (view && voters === 2) found.push({ kind: 'two', level: 'info', values: {} })
  return [...found, ...warningFindings(nodes), ...webhooks.flatMap(webhookFindings)]
}

/** @param {string} code of a warning @param {string} name @returns {Kind} */
function kindOf(code, name) {
  if (code.startsWith('certificate_')) return 'certificate'
  return name ? 'outbound' : 'warning'
}

/** The warnings that the nodes report, each once. @param {Node[]} nodes @returns {Finding[]} */
function warningFindings(nodes) {
  /** @type {Map<string, Finding>} */
  const found = new Map()
  for (const { id, up, view } of nodes)
    for (const { code, message, action, unhealthy, name = '' } of (up && view?.warnings) || []) {
      const earlier = found.get(message)?.values.nodes
      const values = {
        code,
        message,
        action,
        name,
        node: id,
        nodes: earlier ? `${earlier}, ${id}` : String(id),
      }
      found.set(message, { kind: kindOf(code, name), level: unhealthy ? 'bad' : 'warn', values })
    }
  return [...found.values()]
}

/** A receiver's URL for display. @param {string} url */
export const withoutCredentials = (url) => url.replace(/\/\/[^/?#]*@/, '//***@')

/** @param {import('./watch.js').Webhook} webhook @returns {Finding[]} */
function webhookFindings({ id: webhook, url, paused, lag, last_error: error, next_try_ms: next }) {
  if (paused) return [{ kind: 'paused', level: 'warn', values: { webhook, why: paused, lag } }]
  // An error without a scheduled retry concerns the webhook's reply; the delivery itself succeeded.
  if (!error || !next) return []
  return [{ kind: 'failing', level: 'warn', values: { webhook, url: withoutCredentials(url), error, lag } }]
}

/** @param {Node} node @param {Cluster} cluster @returns {Finding[]} */
function nodeFindings(node, { up, needed, isAvailable, voters }) {
  const { id, view, address, samples } = node
  const host = address.replace(/:\d+$/, '')
  /** @type {Finding[]} */
  const found = []
  /** @param {Kind} kind @param {Finding['level']} level @param {Finding['values']} [values] */
  const add = (kind, level, values = {}) =>
    found.push({ kind, level, values: { node: id, address, host, ...values } })

  if (!node.polled) return found
  if (!node.up || !view) {
    if (node.replicating) add('hidden', 'info')
    else if (node.replica) add('replicaAway', 'warn')
    // Without a quorum, a single cluster-wide finding reports the outage and its remedy.
    else if (isAvailable) add(up === needed ? 'last' : 'away', 'warn', { spare: up - needed, up, voters })
    return found
  }
  if (view.removed) {
    add('removed', 'warn', { why: view.removed })
    return found
  }
  const ahead = view.time?.clock === 'contradicted' ? view.time.ahead_ms : 0
  if (ahead) add(ahead > 0 ? 'ahead' : 'late', 'warn', { seconds: Math.round(Math.abs(ahead) / 1000) })
  // A node that refuses clients reports the reason in its own warning.
  const notServing = view.warnings?.some(({ code }) => code.endsWith('_not_serving'))
  if (isAvailable && node.readyError && !notServing) add('catching', 'info')
  else if ((node.behind ?? 0) > LAG_WARNING_ENTRIES) add('behind', 'warn', { behind: node.behind ?? 0 })

  const { disk_free, disk_size } = samples.at(-1) ?? {}
  // Prefer the node's reported storage limit to the size of its disk.
  const { used, most: size } = view.room ?? { used: 0, most: disk_size }
  const free = view.room ? Math.max(0, view.room.most - used) : disk_free
  if (free !== undefined && size && free / size < (view.room ? LOW_CAPACITY : DISK_WARNING_FRACTION))
    add(
      node.replica ? 'replicaDisk' : 'disk',
      free / size < DISK_URGENT_FRACTION && !node.replica ? 'bad' : 'warn',
      {
        free_bytes: free,
        percent: Math.floor((100 * free) / size),
      },
    )

  const recent = samples.slice(-RECENT_SAMPLES)
  const [first, last] = [recent[0], recent.at(-1)]
  if (!first || !last || recent.length < 2) return found
  if ((rate(recent, 'overloaded_total') ?? 0) > 0.2) add('overloaded', 'warn')
  const refused = increase(first, last, 'refused_total')
  if (refused > 0) add('refused', 'warn', { count: refused })
  const slow = increase(first, last, 'slow_total')
  if (slow > 0) add('slow', 'info', { count: slow })
  return found
}
