// The table of the users who cost the cluster most.

import { el } from '../shared/dom.js'
import { words } from '../shared/language.js'
import { errorNotice } from './parts.js'
import { count, size } from './words.js'

const { say } = words(
  {
    title: 'Users who cost most',
    says: 'The requests of their own devices at all nodes, in the last 30 to 60 minutes.',
    missing: 'Without the users of node {nodes}, which did not respond.',
    user: 'User',
    writes: 'Writes',
    bytes: 'Bytes',
    read: 'Reading, ms',
    limited: 'Limited',
  },
  {
    title: '开销最大的用户',
    says: '过去 30 至 60 分钟内，他们自己的设备在所有节点上的请求。',
    missing: '不含节点 {nodes} 的用户，该节点没有响应。',
    user: '用户',
    writes: '写入',
    bytes: '字节',
    read: '读取（毫秒）',
    limited: '受限',
  },
)

/** @typedef {{ user: string, writes: number, bytes: number, read_us: number, limited: number }} UserCost */

const SHOWN = 10
const COLUMNS = /** @type {const} */ (['user', 'writes', 'bytes', 'read', 'limited'])
/** The columns that a narrow screen leaves out. @param {number} index */
const wide = (index) => (index === 2 || index === 3 ? 'wide' : undefined)

/** @param {UserCost} usage */
function row({ user, writes, bytes, read_us, limited }) {
  const link = el('a', { href: `#/users/${encodeURIComponent(user)}` }, user)
  const values = [count(writes), size(bytes), count(Math.round(read_us / 1_000)), count(limited)]
  const cells = values.map((value, index) => el('td', { class: wide(index + 1) }, value))
  return el('tr', {}, el('th', { scope: 'row' }, link), ...cells)
}

/** It loads each time that it is opened. @param {import('./api.js').Api} api */
export function costliestUsers(api) {
  const content = el('div')
  const node = el('details', { class: 'card devices' }, el('summary', {}, say('title')), content)

  async function load() {
    try {
      /** @type {{ users: UserCost[], missing_nodes: number[] }} */
      const { users, missing_nodes: missing } = await api.get('/v1/usage')
      const head = COLUMNS.map((name, index) => el('th', { scope: 'col', class: wide(index) }, say(name)))
      const notes = [say('says'), ...(missing.length ? [say('missing', { nodes: missing.join(', ') })] : [])]
      content.replaceChildren(
        el('p', { class: 'hint' }, notes.join(' ')),
        el(
          'table',
          { class: 'table' },
          el('thead', {}, el('tr', {}, ...head)),
          el('tbody', {}, ...users.slice(0, SHOWN).map(row)),
        ),
      )
    } catch (error) {
      content.replaceChildren(errorNotice(error, load))
    }
  }

  node.ontoggle = () => node.open && load()
  return node
}
