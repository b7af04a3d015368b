// The texts of findings about replicas.

export const REPLICA_FINDINGS = {
  replicaAway: {
    en: {
      title: 'Replica {node} is not responding',
      means: 'Its clients use the other nodes. A replica does not vote, so the quorum is not affected.',
      todo: [
        'Check that its host, {host}, is up and `roost serve` is running. It catches up automatically.',
        'If its disk is lost, replace it.',
        '$ roost node replace {node}',
      ],
    },
    zh: {
      title: '副本 {node} 没有应答',
      means: '它的客户端改用其他节点。副本不参与投票，因此不影响多数派。',
      todo: [
        '查看它的机器 {host}：开着吗？`roost serve` 在运行吗？它会自动追上。',
        '如果它的磁盘已丢失，请替换它。',
        '$ roost node replace {node}',
      ],
    },
  },
  replicaDisk: {
    en: {
      title: 'The disk of replica {node} is nearly full',
      means:
        '{free} ({percent} %) is free. Once it is full, this replica stops serving. The voters continue.',
      todo: ['Free disk space on {host}, or give it a disk as large as those of the voters.'],
    },
    zh: {
      title: '副本 {node} 的磁盘快满了',
      means: '还剩 {free}（{percent}%）。没有空间时，这个副本会停止服务，投票成员不受影响。',
      todo: ['在 {host} 上腾出空间，或换成与投票成员一样大的磁盘。'],
    },
  },
}
