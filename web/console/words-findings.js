// The texts of the problems that findings.js detects: a title, an explanation and a remedy, written for non-experts. A
// line of `todo` that begins with `$ ` is a command.

import { REPLICA_FINDINGS } from './words-replicas.js'

/** @typedef {{ title: string, means: string, todo: string[] }} Words */

export const FINDINGS = {
  ...REPLICA_FINDINGS,
  nobody: {
    en: {
      title: 'No node is responding',
      means: 'Either all nodes are down, or this browser has lost its network connection.',
      todo: [
        'Check this computer’s network first.',
        'Then check that `roost serve` is running on each host.',
        'The cluster recovers automatically once a majority of the nodes are running.',
      ],
    },
    zh: {
      title: '没有节点应答',
      means: '要么所有节点都停了，要么本浏览器断网了。',
      todo: [
        '先检查这台电脑的网络。',
        '再看各台机器：`roost serve` 都在运行吗？',
        '多数节点运行后，一切会自动恢复。',
      ],
    },
  },
  verdict: {
    en: {
      title: 'Sends do not work: {reason}',
      means: 'Clients keep new messages, and send them later. The command is for the machine of node {node}.',
      todo: ['{advice}:', '$ {next}'],
    },
    zh: {
      title: '无法发送消息：{reason}',
      means: '客户端会保留新消息，稍后再发送。请在节点 {node} 所在的机器上运行下面的命令。',
      todo: ['{advice}:', '$ {next}'],
    },
  },
  degraded: {
    en: {
      title: 'Sends work, but {reason}',
      means: 'The command is for the machine of node {node}.',
      todo: ['{advice}:', '$ {next}'],
    },
    zh: {
      title: '可以发送消息，但是：{reason}',
      means: '请在节点 {node} 所在的机器上运行下面的命令。',
      todo: ['{advice}:', '$ {next}'],
    },
  },
  majority: {
    en: {
      title: 'Quorum lost: {up} of {voters} nodes respond',
      means:
        'A quorum needs {needed}. Messages already sent are safe, and clients queue new ones in the meantime.',
      todo: [
        'Start the nodes that are down, or repair the network between the hosts. The cluster recovers automatically within seconds.',
        '$ roost status',
      ],
    },
    zh: {
      title: '应答的节点太少：{up}/{voters}',
      means: '至少要有 {needed} 个运行。已发送的消息是安全的，客户端会保留期间写下的内容。',
      todo: ['启动停掉的节点，或修复机器之间的网络。几秒内会自动恢复。', '$ roost status'],
    },
  },
  election: {
    en: {
      title: 'The nodes are electing a new leader',
      means: 'Messages are delayed until the election ends, usually in a second or two.',
      todo: [
        'If this persists, the nodes are running but cannot reach each other. Check their peer addresses and the firewall between them.',
        '$ roost status',
      ],
    },
    zh: {
      title: '节点正在选出新的领导者',
      means: '消息暂时等待。通常只需一两秒。',
      todo: ['如果一直这样：节点在运行，但彼此不通。检查它们的节点间地址和防火墙。', '$ roost status'],
    },
  },
  away: {
    en: {
      title: 'Node {node} is not responding',
      means:
        'The other nodes keep serving, and no data is lost. The cluster can lose {spare} more and keep its quorum.',
      todo: [
        'Check that its host, {host}, is up and `roost serve` is running. The end of its log shows why it exited.',
        'Restart it. It catches up automatically.',
        'If its disk is lost, remove the node and add a new one with a new node ID.',
        '$ roost node remove {node}',
      ],
    },
    zh: {
      title: '节点 {node} 没有应答',
      means: '其他节点继续工作，没有丢失任何内容。还可以再有 {spare} 个节点出故障而不影响发送。',
      todo: [
        '查看它的机器 {host}：开着吗？`roost serve` 在运行吗？日志最后几行会说明停止的原因。',
        '重新启动它，它会自动追上。',
        '如果它的磁盘已丢失，请移除它，再以新编号加入一个新节点。',
        '$ roost node remove {node}',
      ],
    },
  },
  last: {
    en: {
      title: 'Node {node} is not responding',
      means:
        'The other nodes keep serving, and no data is lost. But the quorum needs all {up} remaining nodes: if one more fails, messages cannot be sent.',
      todo: [
        'Check soon that its host, {host}, is up and `roost serve` is running. The end of its log shows why it exited.',
        'Restart it. It catches up automatically.',
        'If its disk is lost, remove the node and add a new one with a new node ID.',
        '$ roost node remove {node}',
      ],
    },
    zh: {
      title: '节点 {node} 没有应答',
      means: '其他节点继续工作，没有丢失任何内容。但剩下的 {up} 个缺一不可：再有一个出故障，消息就要等待。',
      todo: [
        '尽快查看它的机器 {host}：开着吗？`roost serve` 在运行吗？日志最后几行会说明停止的原因。',
        '重新启动它，它会自动追上。',
        '如果它的磁盘已丢失，请移除它，再以新编号加入一个新节点。',
        '$ roost node remove {node}',
      ],
    },
  },
  hidden: {
    en: {
      title: 'This browser cannot reach node {node}',
      means: 'The leader can reach it and is replicating to it, so the cluster is healthy.',
      todo: ['No action is needed, unless clients must reach {address} from your network.'],
    },
    zh: {
      title: '本浏览器连不上节点 {node}',
      means: '领导者能连上它，它也在接收新内容，所以集群正常。',
      todo: ['无需处理，除非客户端应当能从这里访问 {address}。'],
    },
  },
  removed: {
    en: {
      title: 'Node {node} no longer belongs to the cluster',
      means: 'It keeps running only to report this: {why}',
      todo: ['Stop it, empty its data directory, and do not restart it with this node ID.'],
    },
    zh: {
      title: '节点 {node} 已不属于集群',
      means: '它仍在运行只是为了说明这一点：{why}',
      todo: ['停止它，清空它的数据目录，不要再用这个编号启动。'],
    },
  },
  ahead: {
    en: {
      title: 'The clock of node {node} is ahead by {duration}',
      means:
        'It will not be the leader while another node can be, because message timestamps come from the leader’s clock.',
      todo: ['Synchronize its clock with NTP. On {host}:', '$ timedatectl set-ntp true'],
    },
    zh: {
      title: '节点 {node} 的时钟快了 {duration}',
      means: '消息使用领导者的时间，因此只要别的节点可以，它就不会成为领导者。',
      todo: ['让它的机器通过网络校时。在 {host} 上：', '$ timedatectl set-ntp true'],
    },
  },
  late: {
    en: {
      title: 'The clock of node {node} is behind by {duration}',
      means:
        'It will not be the leader while another node can be, because message timestamps come from the leader’s clock.',
      todo: ['Synchronize its clock with NTP. On {host}:', '$ timedatectl set-ntp true'],
    },
    zh: {
      title: '节点 {node} 的时钟慢了 {duration}',
      means: '消息使用领导者的时间，因此只要别的节点可以，它就不会成为领导者。',
      todo: ['让它的机器通过网络校时。在 {host} 上：', '$ timedatectl set-ntp true'],
    },
  },
  catching: {
    en: {
      title: 'Node {node} is catching up',
      means: 'It was offline and is replicating what it missed. Clients use the other nodes in the meantime.',
      todo: [
        'No action is needed: this takes a few seconds per million messages.',
        'If it does not finish, the node cannot reach its peers. Check its peer addresses and the firewall.',
      ],
    },
    zh: {
      title: '节点 {node} 正在追赶',
      means: '它离开过一段时间，正在接收错过的内容。客户端暂时使用其他节点。',
      todo: [
        '无需处理：每百万条消息需要几秒钟。',
        '如果迟迟没有完成，说明它连不上其他节点。检查节点间地址和防火墙。',
      ],
    },
  },
  behind: {
    en: {
      title: 'Node {node} is far behind',
      means: 'It has {behind} log entries left to replicate, so it cannot yet help if another node fails.',
      todo: [
        'If the number falls, wait.',
        'If it grows, the node’s disk or network is slower than its peers’. Check for other load on the host.',
      ],
    },
    zh: {
      title: '节点 {node} 落后很多',
      means: '它还有 {behind} 条变更要接收，此时若有别的节点出故障，它还帮不上忙。',
      todo: [
        '如果这个数字在减小，等待即可。',
        '如果在增大，说明它的磁盘或网络比其他节点慢。看看这台机器还在做什么。',
      ],
    },
  },
  disk: {
    en: {
      title: 'The disk of node {node} is nearly full',
      means:
        '{free} ({percent} %) is free. Once it is full, all nodes refuse writes that add data until space is freed.',
      todo: [
        'Free disk space on {host}, starting with files that are not Roost’s, or give it a larger disk.',
        'Messages are kept forever by default. Set a retention period on conversations that do not need their history, and trim queues with `roost queue`.',
      ],
    },
    zh: {
      title: '节点 {node} 的磁盘快满了',
      means: '还剩 {free}（{percent}%）。没有空间时，所有节点都会拒绝新内容，直到腾出空间。',
      todo: [
        '在 {host} 上腾出空间，或换更大的磁盘：先清理不属于 Roost 的文件。',
        '除非会话设置了保留期限，消息会永久保存：为不需要历史的会话设置期限。`roost queue` 可以限制队列保留的内容。',
      ],
    },
  },
  overloaded: {
    en: {
      title: 'Node {node} is overloaded',
      means:
        'Requests exceed the cluster’s current capacity. Clients retry automatically, and nothing is lost.',
      todo: [
        'This is usually temporary. If it recurs at the same times of day, the disks are too slow for the load: compare the nodes’ disk writes.',
      ],
    },
    zh: {
      title: '节点 {node} 让客户端稍候',
      means: '当前请求超出了集群的承载能力。客户端会自动重试，不会丢失内容。',
      todo: ['通常会自行消失。如果总在相同时段出现，说明磁盘跟不上负载：比较各节点的写入量。'],
    },
  },
  refused: {
    en: {
      title: 'Node {node} refused {count} connections',
      means: 'It has reached its connection limit. Those clients try other nodes.',
      todo: [
        'Raise its open file limit with `LimitNOFILE=` in its systemd unit, or `ulimit -n`. Then restart it.',
        'If they all come from one proxy, limit client connections at the proxy.',
      ],
    },
    zh: {
      title: '节点 {node} 拒绝了 {count} 个连接',
      means: '它没有更多位置了。这些客户端会尝试其他节点。',
      todo: [
        '允许它打开更多文件：systemd 单元中的 `LimitNOFILE=`，或 `ulimit -n`，然后重新启动它。',
        '如果都来自同一个代理，请让代理限制它的客户端。',
      ],
    },
  },
  slow: {
    en: {
      title: '{count} clients of node {node} were too slow',
      means:
        'They were disconnected because they did not read what they were sent. They reconnect and resume where they left off.',
      todo: [
        'A few are harmless. If it is always the same app, it has stopped reading: look up its user above.',
      ],
    },
    zh: {
      title: '节点 {node} 有 {count} 个客户端太慢',
      means: '它们没有读取收到的内容，连接被关闭。它们会重新连接并从原处继续。',
      todo: ['个别情况无需处理。如果总是同一个应用，说明它停止了读取：在上方查找它的用户。'],
    },
  },
  versions: {
    en: {
      title: 'The nodes run different versions',
      means: '{versions}. This is expected during an upgrade.',
      todo: ['Upgrade the next node once this one is ready.', '$ roost wait'],
    },
    zh: {
      title: '各节点版本不同',
      means: '{versions}。升级过程中这是正常的。',
      todo: ['这个节点可以服务后，再升级下一个。', '$ roost wait'],
    },
  },
  two: {
    en: {
      title: 'Two nodes are no safer than one',
      means: 'Both must be running to send messages. Three nodes tolerate the loss of one.',
      todo: ['Start a third node, and add it.', '$ roost node add 3 HOST:7071'],
    },
    zh: {
      title: '两个节点并不比一个更安全',
      means: '必须两个都运行才能发送。有三个节点时，任何一个都可以出故障。',
      todo: ['启动第三个节点并加入。', '$ roost node add 3 HOST:7071'],
    },
  },
  paused: {
    en: {
      title: 'The webhook {webhook} is paused',
      means: 'Nothing is sent to it: {why}. Pending events: {lag}. They are kept for a week by default.',
      todo: [
        'Once its receiver is ready, press Resume under Webhooks. It then receives all pending events, in order.',
        'If it is no longer needed, remove it there.',
      ],
    },
    zh: {
      title: 'Webhook {webhook} 已暂停',
      means: '不会向它发送任何内容：{why}。等待中的事件：{lag}，默认保留一周。',
      todo: [
        '接收方准备好后，在 Webhook 页面点击“恢复”。它会按顺序收到所有等待的事件。',
        '如果不再需要它，请在那里移除。',
      ],
    },
  },
  failing: {
    en: {
      title: 'The webhook {webhook} is failing',
      means:
        'Last error: {error}. Pending events: {lag}. Delivery is retried automatically within five minutes.',
      todo: [
        'Check that its receiver at `{url}` is running, and read the receiver’s log.',
        'The leader sends the requests, and any node can become leader, so all nodes must be able to reach this address.',
      ],
    },
    zh: {
      title: 'Webhook {webhook} 没有接收调用',
      means: '最近的错误：{error}。等待中的事件：{lag}。会自动重试，最长间隔五分钟。',
      todo: [
        '检查接收方是否在运行，以及它的日志。调用的地址是 `{url}`。',
        '调用由领导者节点发出，而每个节点都可能成为领导者：所有节点都必须能访问该地址。',
      ],
    },
  },
  backupsFail: {
    en: {
      title: 'Scheduled backups are failing',
      means: '{why}',
      todo: ['Fix the cause. The leader retries within ten minutes.', '$ roost backup schedule'],
    },
    zh: {
      title: '定时备份失败',
      means: '{why}',
      todo: ['排除原因后，领导者会在十分钟内重试。', '$ roost backup schedule'],
    },
  },
  noBackupYet: {
    en: {
      title: 'No scheduled backup has succeeded yet',
      means: 'The first one to this destination is under way, or about to begin.',
      todo: ['Wait. If this persists, check the leader’s log.', '$ roost backup schedule'],
    },
    zh: {
      title: '还没有成功的定时备份',
      means: '到这个位置的第一次备份正在进行或即将开始。',
      todo: ['请等待。如果一直这样，请查看领导者的日志。', '$ roost backup schedule'],
    },
  },
  backupsPaused: {
    en: {
      title: 'Scheduled backups are paused',
      means: 'No backups are taken: {why}.',
      todo: ['To resume them:', '$ roost backup schedule paused=no'],
    },
    zh: {
      title: '定时备份已暂停',
      means: '不会保存任何内容：{why}。',
      todo: ['恢复备份：', '$ roost backup schedule paused=no'],
    },
  },
  certificate: {
    en: {
      title: 'The certificate needs attention',
      means: 'On node {nodes}, {message}.',
      todo: ['{action}.'],
    },
    zh: { title: '证书需要处理', means: '节点 {nodes}：{message}。', todo: ['{action}。'] },
  },
  outbound: {
    en: { title: 'Calls of {name} keep failing', means: 'On node {nodes}, {message}.', todo: ['{action}.'] },
    zh: { title: '{name} 的调用持续失败', means: '节点 {nodes}：{message}。', todo: ['{action}。'] },
  },
  warning: {
    en: { title: 'A warning from node {nodes}', means: '{message}.', todo: ['{action}.'] },
    zh: { title: '来自节点 {nodes} 的警告', means: '{message}。', todo: ['{action}。'] },
  },
  alarm: {
    en: {
      title: 'The cluster needs attention',
      means: '{alarm}',
      todo: [
        'Check which nodes differ. Replace the one that has diverged, and keep its data directory for analysis.',
        '$ roost status',
      ],
    },
    zh: {
      title: '需要有人检查集群',
      means: '{alarm}',
      todo: ['查看哪些节点不一致。替换出错的节点，并保留它的数据目录以供检查。', '$ roost status'],
    },
  },
}
