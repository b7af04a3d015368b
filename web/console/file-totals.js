// Where the cluster's files are: on disk, in the bucket, and waiting to move.

import { el } from '../shared/dom.js'
import { setText } from './parts.js'
import { size } from './words.js'
import { say } from './words-files.js'

export function fileTotals() {
  const node = el('p', { class: 'file-totals numbers', hidden: true })
  return {
    node,
    /** @param {import('./watch.js').Cluster} cluster */
    show({ nodes }) {
      /** @param {'files_on_disk' | 'files_in_bucket' | 'files_waiting'} name */
      const maxOverNodes = (name) =>
        Math.max(0, ...nodes.map((member) => (member.up && member.samples.at(-1)?.[name]) || 0))
      const [disk, bucket, waiting] = [
        maxOverNodes('files_on_disk'),
        maxOverNodes('files_in_bucket'),
        maxOverNodes('files_waiting'),
      ]
      node.hidden = disk + bucket === 0
      setText(node, say('totals', { disk: size(disk), bucket: size(bucket), waiting: size(waiting) }))
    },
  }
}
