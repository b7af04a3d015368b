// Collects the findings in the nodes' verdicts. The nodes make them all: this file has no thresholds and no remedies.

/**
 * @typedef {{ advice: string, command: string, node: number }} LastResort
 *
 * @typedef {{
 *   code: string, severity: string, nodes: number[], name?: string | null, reason: string, advice: string,
 *   next?: string | null, last_resort?: LastResort | null,
 * }} Finding
 *
 * A node's conclusion about its cluster: `GET /v1/cluster/verdict`.
 * @typedef {{
 *   sends: boolean, code: string, reason: string, advice: string, next: string | null, node: number | null, rank: number[],
 *   last_resort?: LastResort | null, findings?: Finding[], evidence?: { node: number },
 * }} Verdict
 *
 * A verdict with the node that gave it, and the warnings in that node's status.
 * @typedef {{ node: number, verdict: Verdict, warnings?: import('./watch.js').NodeStatus['warnings'] }} Report
 *
 * A finding as it is shown, with each node's words for it.
 * @typedef {Omit<Finding, 'severity' | 'reason'> & { level: 'bad' | 'warn' | 'info', reasons: string[] }} Card
 */

/** @type {Record<string, Card['level']>} */
const LEVELS = { outage: 'bad', failure: 'bad', degraded: 'warn', warning: 'warn', info: 'info' }
const ORDER = { bad: 0, warn: 1, info: 2 }
/** The verdicts that are about their node alone. */
const PHASES = ['starting', 'repairing', 'recovering', 'fault', 'removed', 'disk_hung']

/**
 * Shown in place of the findings while no node answers.
 * @type {Card}
 */
export const NO_ANSWER = {
  code: 'no_answer',
  level: 'bad',
  nodes: [],
  reasons: [],
  advice: '',
  next: 'roost status',
}

/**
 * The findings of the verdict that holds, and what each other node adds about itself. The worst come first.
 * @param {Report[]} reports @returns {{ sends?: boolean, cards: Card[] }}
 */
export function collect(reports) {
  const [best, ...others] = [...reports].sort((one, other) => compare(other.verdict.rank, one.verdict.rank))
  if (!best) return { cards: [] }
  const { sends } = best.verdict
  let cards = findingsOf(best).map(toCard)
  if (!sends && cards[0]) cards[0].level = 'bad'
  for (const report of others) {
    const isOwn = (/** @type {Finding} */ { nodes, severity, code }) =>
      nodes.includes(report.node) && severity !== 'outage' && (sends || code !== 'catching_up')
    const own = findingsOf(report).filter(isOwn).map(toCard)
    // A node that does not serve knows better than the others why.
    if (!report.verdict.sends && own.some(({ code }) => code === report.verdict.code))
      cards = cards.filter(({ code, nodes }) => !(code.endsWith('_down') && nodes.includes(report.node)))
    const earlier = [...cards]
    for (const card of own) {
      const alike = earlier.filter(({ code, name }) => code === card.code && name === card.name)
      if (alike.some(({ nodes }) => nodes.includes(report.node) && nodes.length === 1)) continue
      const same = alike.find(({ advice }) => advice === card.advice)
      if (same) {
        same.nodes = [...new Set([...same.nodes, report.node])]
        same.reasons = [...new Set([...same.reasons, ...card.reasons])]
      } else cards.push(card)
    }
  }
  return { sends, cards: cards.sort((a, b) => ORDER[a.level] - ORDER[b.level]) }
}

/** @param {number[]} one @param {number[]} other */
function compare(one, other) {
  const place = one.findIndex((number, index) => number !== other[index])
  return place < 0 ? one.length - other.length : one[place] - (other[place] ?? -1)
}

/** A node without Raft, or of 0.1.5, lists no findings: its verdict and its warnings are all. @param {Report} report @returns {Finding[]} */
function findingsOf({ node, verdict, warnings = [] }) {
  if (verdict.findings) return verdict.findings
  const { code, reason, advice, next, last_resort, sends } = verdict
  const severity = sends || PHASES.includes(code) ? 'degraded' : 'outage'
  const own = { code, reason, advice, next, last_resort, nodes: [verdict.node ?? node] }
  return [
    ...(next ? [{ ...own, severity }] : []),
    ...warnings
      .filter((warning) => warning.code !== code)
      .map(({ code, name, message, action, unhealthy }) => ({
        code,
        name,
        severity: unhealthy ? 'failure' : 'warning',
        nodes: [node],
        reason: `node ${node}: ${message}`,
        advice: action,
      })),
  ]
}

/** @param {Finding} finding @returns {Card} */
const toCard = ({ severity, reason, name, ...rest }) => ({
  ...rest,
  name: name ?? null,
  level: LEVELS[severity] ?? 'warn',
  reasons: [reason],
})
