// The demo chat page's UI strings, in English and Chinese.

import { words } from '../shared/language.js'

const en = {
  who: 'Whose side to show',
  behind: 'Behind the scenes',
  behindOpen: 'How it works',
  close: 'Close',

  connected: 'Connected to node {node}',
  connecting: 'Connecting',
  cut: 'Offline',
  cutLong: 'Offline. Messages are queued.',
  connection: 'Connection of {name}',
  unread: '{n} unread',
  phone: 'Open {name} on a phone',

  byPage: 'Written by this page',

  sample: 'Show a sample conversation',
  sampleFailed: 'Try the sample again',
  sampleGroup: 'Weekend hike',
  sampleQuestion: 'Saturday it is. Who can drive?',
  sampleOffer: 'I have three free seats',
  sampleThanks: 'One for me, please!',
  samplePhoto: 'The ridge at sunrise',
  sampleRoute: 'which route?',
  sampleAnswer:
    '| Route | Length | Climb |\n|-|-:|-:|\n| North ridge | 12 km | 840 m |\n| Lake loop | 8 km | 310 m |\n\nTake the **north ridge**, and start by seven.',

  phoneTitle: '{name} on a phone',
  phoneHow: 'Scan this with a phone on the same network to sign in as {name}. It works once.',
  phoneLink: 'Or open this link on the phone',
  phoneClosed:
    'This node listens on this machine only, so a phone cannot reach it. Start it like this, then try again:',
  phoneFailed: 'Could not create a link. Try again.',

  nodes: 'Nodes',
  nodesHow: 'Each bird sits on the node that it is connected to. Kill any node, even the leader.',
  node: 'Node {id}',
  leads: 'leader',
  down: 'down',
  kill: 'Kill',
  killNode: 'Kill node {id}',
  killed: 'Node {id} was killed',
  count: 'Auto-count',
  countHow: 'Each user replies with the next number, as fast as the cluster delivers it.',
  sent: 'Sent',
  received: 'Received',
  lost: 'Lost',

  how: 'How this page works',
  howLong:
    'Each side is a <roost-chat> with a <roost-conversations>. They make these SDK calls, which light up when they run.',
  api: 'HTTP API reference',

  needLink: 'Open Roost with a new link',
  needLinkLong: 'Sign in with a single-use link. To create one, run this on the node’s host:',
  usedUp: 'This link has expired or was already used',
  ended: 'This session has ended',
  unreachable: 'The node is not responding',
  unreachableLong: 'Restart it, then create a new link:',

  script1: 'Hello! This page wrote that for me, and sent it through your node.',
  script2: 'It got here. It is on disk, and in both our queues.',
  script3: 'One tick means stored, two mean read. And what I mistyp…',
  script3b: 'One tick means stored, two mean read. And what I mistyped, I can edit.',
  script4: 'Your turn: write on either side. Or switch one of us off, write, and switch back on.',
  scriptGroup: 'Both of us',
  scriptGroup1: 'A group works the same way.',
}

/** @type {typeof en} */
const zh = {
  who: '显示哪一方',
  behind: '页面背后',
  behindOpen: '工作原理',
  close: '关闭',

  connected: '已连接节点 {node}',
  connecting: '正在寻找节点',
  cut: '离线',
  cutLong: '离线。消息会先留在这里。',
  connection: '{name} 的连接',
  unread: '{n} 条未读',
  phone: '在手机上打开 {name}',

  byPage: '由本页面撰写',

  sample: '显示示例对话',
  sampleFailed: '重试示例',
  sampleGroup: '周末徒步',
  sampleQuestion: '就定周六了。谁能开车？',
  sampleOffer: '我的车还有三个空位',
  sampleThanks: '请给我留一个！',
  samplePhoto: '日出时的山脊',
  sampleRoute: '走哪条路线？',
  sampleAnswer:
    '| 路线 | 长度 | 爬升 |\n|-|-:|-:|\n| 北山脊 | 12 公里 | 840 米 |\n| 环湖线 | 8 公里 | 310 米 |\n\n走**北山脊**，七点前出发。',

  phoneTitle: '在手机上使用 {name}',
  phoneHow: '用同一网络中的手机扫描，即可在手机上登录 {name}，仅限一次。',
  phoneLink: '或在手机上打开此链接',
  phoneClosed: '该节点只在本机监听，手机无法访问。请这样启动节点，然后重试：',
  phoneFailed: '节点没有给出链接。请重试。',

  nodes: '节点',
  nodesHow: '每只小鸟停在它所连接的节点上。可以终止任何一个，包括领导者。',
  node: '节点 {id}',
  leads: '领导者',
  down: '已停止',
  kill: '终止',
  killNode: '终止节点 {id}',
  killed: '节点 {id} 已被终止',
  count: '让他们报数',
  countHow: '双方轮流回复下一个数字，节点有多快就有多快。',
  sent: '已发送',
  received: '已收到',
  lost: '丢失',

  how: '本页面的实现',
  howLong:
    '每一方都是一个 <roost-chat> 加一个 <roost-conversations>。它们调用 SDK 的这些代码，每行运行时会亮起。',
  api: 'HTTP API 参考',

  needLink: '请用新链接打开 Roost',
  needLinkLong: '本页面通过一次性链接登录。在节点所在的机器上运行以下命令即可生成：',
  usedUp: '此链接已被使用，或已过期',
  ended: '本次会话已结束',
  unreachable: '节点没有应答',
  unreachableLong: '请重新启动节点，然后生成新链接：',

  script1: '你好！这句话由本页面替我写下，并经过您的节点发出。',
  script2: '我收到了。它已写入磁盘，也进入了我们两人的队列。',
  script3: '一个勾表示已存储，两个勾表示已读。写错的话也可以编…',
  script3b: '一个勾表示已存储，两个勾表示已读。写错的话也可以编辑。',
  script4: '轮到您了：在任意一边输入。或者让其中一人离线，写几句，再重新连接。',
  scriptGroup: '我们两个',
  scriptGroup1: '群组也是一样的。',
}

export const { say, translate } = words(en, zh)
