// The titles of findings, by code. The nodes word the details in English, so Chinese adds the gist of the advice.

/** @typedef {{ en: string, zh: [title: string, advice?: string] }} Words */

const WAIT = '请等待，不要停止任何节点。'
const FREE_SPACE = '请腾出磁盘空间、调高 `max_disk`，或缩短保留期限。'
const SET_CLOCK = '请通过 NTP 校时。'
const START = '请启动它，或修复网络。下面的命令会说明它为何停止，以及如何启动。'

/** @type {Record<string, Words>} */
const FINDINGS = {
  no_answer: {
    en: 'No node is responding: check this computer’s network, and that the nodes run',
    zh: ['没有节点应答：请检查这台电脑的网络，以及各节点是否在运行'],
  },
  no_quorum: {
    en: 'Too few nodes respond',
    zh: [
      '应答的节点太少',
      '请启动停掉的节点，或修复网络，不会丢失任何内容。只有它们永远无法恢复时，才使用 `roost recover`。',
    ],
  },
  electing: { en: 'The nodes are electing a leader', zh: ['节点正在选出新的领导者', WAIT] },
  peers_unreachable: {
    en: 'Nodes cannot reach each other',
    zh: ['节点之间无法连通', '请检查节点间地址、防火墙、时钟和密钥。'],
  },
  node_down: { en: 'Node {node} is not responding', zh: ['节点 {node} 没有应答', START] },
  replica_down: { en: 'Replica {node} is not responding', zh: ['副本 {node} 没有应答', START] },
  removed: {
    en: 'Node {node} no longer belongs to the cluster',
    zh: ['节点 {node} 已不属于集群', '请停止它，并清空它的数据目录。'],
  },
  starting: { en: 'Node {node} is starting', zh: ['节点 {node} 正在启动', WAIT] },
  repairing: { en: 'Node {node} is repairing itself', zh: ['节点 {node} 正在自我修复', WAIT] },
  rebuilding: { en: 'Node {node} is rebuilding its store', zh: ['节点 {node} 正在重建存储', WAIT] },
  upgrade_pending: {
    en: 'The upgrade is not finished',
    zh: ['升级尚未完成', '请停止所有运行旧版本的节点，再用新版本启动它们。'],
  },
  catching_up: { en: 'A node is catching up', zh: ['有节点正在追赶', WAIT] },
  node_behind: {
    en: 'Node {node} is far behind',
    zh: ['节点 {node} 落后很多', '如果差距没有缩小，请检查它的磁盘、CPU 和网络。'],
  },
  disk_low: { en: 'The disk of node {node} is nearly full', zh: ['节点 {node} 的磁盘快满了', FREE_SPACE] },
  eviction_blocked: {
    en: 'Node {node} cannot evict old data',
    zh: ['节点 {node} 无法清除旧数据', FREE_SPACE],
  },
  disk_full: { en: 'The disk of node {node} is full', zh: ['节点 {node} 的磁盘已满', FREE_SPACE] },
  disk_hung: {
    en: 'The disk of node {node} is hung',
    zh: ['节点 {node} 的磁盘没有响应', '请检查该磁盘和内核日志，不要停止其他节点。'],
  },
  clock_wrong: { en: 'The clock of node {node} is wrong', zh: ['节点 {node} 的时钟不准', SET_CLOCK] },
  clock_behind: { en: 'The clocks are behind the log', zh: ['时钟落后于日志', SET_CLOCK] },
  states_differ: {
    en: 'The nodes’ states differ',
    zh: ['各节点的状态不一致', '请逐个检查节点，替换出错的节点，并保留它的数据目录。'],
  },
  overloaded: {
    en: 'Node {node} is overloaded',
    zh: ['节点 {node} 让客户端稍候', '客户端会自动重试。如果反复出现，请比较各节点的磁盘和 CPU。'],
  },
  connections_refused: {
    en: 'Node {node} refuses connections',
    zh: ['节点 {node} 拒绝了连接', '请允许它打开更多文件，或让代理限制客户端。'],
  },
  slow_clients: {
    en: 'Clients of node {node} are too slow',
    zh: ['节点 {node} 有客户端太慢', '个别情况无需处理。'],
  },
  versions_differ: { en: 'The nodes run different versions', zh: ['各节点版本不同', '请完成升级。'] },
  two_voters: {
    en: 'Two nodes are no safer than one',
    zh: ['两个节点并不比一个更安全', '请加入第三个节点。'],
  },
  webhook_paused: {
    en: 'The webhook {name} is paused',
    zh: ['Webhook {name} 已暂停', '接收方准备好后，请在 Webhook 页面恢复它。'],
  },
  webhook_failing: { en: 'The webhook {name} is failing', zh: ['Webhook {name} 没有接收调用'] },
  backups_failing: {
    en: 'Scheduled backups are failing',
    zh: ['定时备份失败', '排除原因后，领导者会在十分钟内重试。'],
  },
  backups_pending: { en: 'No scheduled backup has succeeded yet', zh: ['还没有成功的定时备份', '请等待。'] },
  backups_paused: { en: 'Scheduled backups are paused', zh: ['定时备份已暂停'] },
  site_silent: {
    en: 'The link of the site {name} is silent',
    zh: ['站点 {name} 的链路没有联系', '请检查链路。站点的人员可以继续聊天，他们的写入会等待发出。'],
  },
  site_backlog: {
    en: 'Writes of the site {name} have waited long',
    zh: ['站点 {name} 的写入已等待很久', '慢速链路会自行追上。否则请检查主服务器的过滤器和磁盘空间。'],
  },
  site_stopped: {
    en: 'The link of the site {name} has stopped',
    zh: [
      '站点 {name} 的链路已停止',
      '如果版本不兼容，请先升级主服务器，再升级站点。否则请停止其他副本，再重新邀请并加入。',
    ],
  },
  site_paused: {
    en: 'The site {name} is paused',
    zh: ['站点 {name} 已暂停', '请先在主服务器上重做备份之后的停用、删除和吊销，再恢复该站点。'],
  },
  site_reinstalled: {
    en: 'The site {name} was installed again',
    zh: ['站点 {name} 已被重新安装', '它的部分写入可能已丢失。请告知其人员，再用“恢复”清除此提示。'],
  },
  site_clock: { en: 'The clock of the site {name} is wrong', zh: ['站点 {name} 的时钟不准', SET_CLOCK] },
}

/** The titles of families of codes, by how a code begins. @type {[string, Words][]} */
const FAMILIES = [
  ['certificate_', { en: 'The certificate needs attention', zh: ['证书需要处理'] }],
  ['job_', { en: 'The background job {name} needs attention', zh: ['后台任务 {name} 需要处理'] }],
  ['push_', { en: 'Calls of {name} keep failing', zh: ['{name} 的调用持续失败'] }],
  ['wechat_', { en: 'Calls of {name} keep failing', zh: ['{name} 的调用持续失败'] }],
]

/** @param {string} code @param {boolean} hasNode whether the finding concerns certain nodes @returns {Words} */
export const wordsFor = (code, hasNode) =>
  FINDINGS[code] ??
  FAMILIES.find(([start]) => code.startsWith(start))?.[1] ??
  (hasNode
    ? { en: 'Node {node} needs attention', zh: ['节点 {node} 需要处理'] }
    : { en: 'The cluster needs attention', zh: ['集群需要处理'] })
