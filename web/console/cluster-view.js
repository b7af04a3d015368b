// The console's cluster overview: a health summary, problems with their remedies, metrics, and the nodes.

import { el } from '../shared/dom.js'
import { chart, LEAST } from './chart.js'
import { fileTotals } from './file-totals.js'
import { findings } from './findings.js'
import { Findings } from './findings-view.js'
import { rate } from './metrics.js'
import { NodeTable } from './nodes-view.js'
import { write } from './parts.js'
import { count, duration, pace, say, size, time } from './words.js'

/** @typedef {import('./watch.js').Cluster} Cluster */

/** @param {import('./main.js').Context} context */
export function clusterView({ api, watch }) {
  const heading = el('h1', { tabIndex: -1 }, say('asking'))
  const dot = el('span', { class: 'dot' })
  const summary = el('p', { class: 'summary numbers' })
  const problems = new Findings()
  const figures = ledger()
  const files = fileTotals()
  const table = new NodeTable(api)
  const node = el(
    'div',
    { class: 'cluster' },
    el('header', { class: 'state', 'aria-live': 'polite' }, el('div', { class: 'sentence' }, dot, heading)),
    summary,
    problems.node,
    figures.node,
    files.node,
    table.node,
  )

  const stop = watch.subscribe((cluster) => {
    const found = findings(cluster)
    const { level, sentence } = verdict(found, cluster)
    write(heading, sentence)
    dot.className = `dot ${level}`
    write(summary, sum(cluster))
    problems.show(found)
    figures.show(cluster)
    files.show(cluster)
    table.show(cluster)
  })
  return { node, stop, title: say('cluster') }
}

/**
 * The cluster's health in one sentence. The findings below it have the details.
 * @param {import('./findings.js').Finding[]} found the worst first @param {Cluster} cluster
 */
export function verdict(found, { serves, view }) {
  const open = found.filter((finding) => finding.level !== 'info').length
  if (!open) return { level: 'good', sentence: say('well') }
  const { level } = found[0]
  if (!serves)
    return { level, sentence: say(found[0].kind === 'nobody' || !view ? 'out_of_reach' : 'stands_still') }
  if (level === 'bad') return { level, sentence: say('urgent') }
  return { level, sentence: open === 1 ? say('look_at_one') : say('look_at_some', { n: open }) }
}

/** @param {Cluster} cluster */
function sum({ nodes, up, voters, needed, leader, at, serves }) {
  const replicas = nodes.filter((node) => node.replica)
  const serving = replicas.filter((node) => node.up && !node.why)
  const spare = up - needed
  const parts = [
    say('of_nodes', { up, all: voters }),
    replicas.length > 0 && say('of_replicas', { up: serving.length, all: replicas.length }),
    serves && leader && say('leads', { node: leader.id }),
    serves && (spare > 0 ? say('spare', { spare }) : say('spare_none')),
    say('as_of', { time: time(at) }),
  ]
  return parts.filter(Boolean).join(' · ')
}

/** The cluster-wide metrics, with a chart of the recent send rate. */
function ledger() {
  const now = el('strong', { class: 'big numbers' }, '–')
  const picture = chart()
  const span = el('span', { class: 'hint' })
  /** @type {[Parameters<typeof say>[0], (cluster: Cluster) => string][]} */
  const plain = [
    ['pushed_rate', ({ nodes }) => pace(total(nodes, (node) => rate(node.readings, 'pushed_total')))],
    ['connected', ({ nodes }) => count(total(nodes, (node) => node.view?.connected_devices))],
    ['users', ({ view }) => count(view?.counts.users)],
    ['conversations', ({ view }) => count(view?.counts.conversations)],
    ['messages', ({ view }) => count(view?.counts.messages)],
    ['data_each', ({ nodes }) => size(Math.max(...nodes.map(({ readings }) => readings.at(-1)?.data ?? 0)))],
  ]
  const values = plain.map(() => el('dd', { class: 'numbers' }, '–'))
  const node = el(
    'section',
    { class: 'ledger card', 'aria-label': say('messages_rate') },
    el('div', { class: 'flow' }, el('p', {}, say('messages_rate'), span), now, picture.node),
    el('dl', {}, ...plain.map(([name], index) => el('div', {}, el('dt', {}, say(name)), values[index]))),
  )
  return {
    node,
    /** @param {Cluster} cluster */
    show(cluster) {
      const current = pace(total(cluster.nodes, ({ readings }) => rate(readings, 'sent_total')))
      const line = cluster.flow
      const most = pace(Math.max(0, ...line))
      write(span, say('last_minutes', { duration: duration(Math.max(LEAST, line.length) * 2), most }))
      write(now, current)
      picture.draw(line, say('chart', { now: current, most }))
      for (const [index, [, value]] of plain.entries()) write(values[index], value(cluster))
    },
  }
}

/**
 * @param {Cluster['nodes']} nodes @param {(node: Cluster['nodes'][number]) => number | undefined} figure
 * @returns {number | undefined} the sum over the live nodes, or `undefined` if none reports a value
 */
function total(nodes, figure) {
  const known = nodes.filter((node) => node.up).flatMap((node) => figure(node) ?? [])
  return known.length ? known.reduce((sum, value) => sum + value, 0) : undefined
}
