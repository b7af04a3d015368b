# Prometheus alert rules for Roost. List this file in `rule_files`, and name the nodes' scrape job `roost`.
# Each alert's `to_do` annotation suggests an action. See docs/operations/monitoring.md.
groups:
  - name: roost
    # Prometheus's default of a minute would delay each alert by up to two.
    interval: 15s
    rules:
      - alert: RoostNodeDown
        expr: up{job="roost"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is not responding"
          to_do: "Start the node. If its disk is lost, replace the node: roost node replace N"
      - alert: RoostNoLeader
        expr: sum(roost_is_leader) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "The cluster has no leader and cannot accept writes"
          to_do: "Restore quorum: a majority of the nodes must be running and able to reach each other"
      - alert: RoostPeerUnreached
        expr: roost_peer_reached == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot reach node {{ $labels.peer }}"
          to_do: "Check that node and the network between the two"
      - alert: RoostNodeBehind
        # Each figure is measured by one node: positions from separate scrapes cannot be compared.
        expr: (roost_peer_lag_entries > 20000 and roost_peer_reached == 1) or roost_apply_lag_entries > 20000
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.peer }}Node {{ . }}{{ else }}{{ $labels.instance }}{{ end }} is {{ $value }} entries behind"
          to_do: "Check its disk and CPU load"
      - alert: RoostDiskFills
        expr: roost_data_bytes / (roost_data_limit_bytes > 0) > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has used {{ $value | humanizePercentage }} of its disk"
          to_do: "Free disk space or reduce retention; roost check shows what uses the space. Sends are refused when the disk is nearly full"
      - alert: RoostEvictionBlocked
        expr: roost_eviction_blocked > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is short of disk space, and eviction cannot help"
          to_do: "roost status shows why. Free or add space on that node: once it is full, all nodes refuse sends"
      - alert: RoostDiskHung
        expr: roost_disk_hung > 0
        labels: {severity: critical}
        annotations:
          summary: "The disk of {{ $labels.instance }} completes no write"
          to_do: "Check that disk and the kernel's log, and stop no other node"
      - alert: RoostJobUnhealthy
        expr: roost_job_unhealthy > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The background job {{ $labels.name }} of {{ $labels.instance }} keeps failing or is overdue"
          to_do: "roost status shows why, and the node's log has the details"
      - alert: RoostErasureOverdue
        expr: roost_erasure_overdue > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} may keep deleted text past the erasure deadline"
          to_do: "roost erasure status shows what the node waits for"
      - alert: RoostNoRecoveryCopy
        expr: roost_no_recovery_copy > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} runs on sled without a recovery copy, so a power loss can corrupt its store"
          to_do: "Add disk space, or raise max_disk"
      - alert: RoostFilesUnavailable
        expr: roost_file_parts_unavailable > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} finds no intact copy of {{ $value }} parts of files"
          to_do: "Start the nodes that are down. The log names the files; a backup may still have them"
      - alert: RoostFileObjectsLost
        expr: roost_file_objects_lost > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} finds {{ $value }} objects of files missing or corrupt in the bucket"
          to_do: "roost files check lists them. Check the bucket's lifecycle rules; a backup may still have the files"
      - alert: RoostSlowDisk
        expr: histogram_quantile(0.99, rate(roost_fsync_seconds_bucket[5m])) > 0.5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} takes {{ $value | humanizeDuration }} to fsync (p99)"
          to_do: "Check what else writes to that disk"
      - alert: RoostPeerLatencyWrong
        expr: max(roost_peer_latency_recommended_seconds) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "peer_latency is too low for the links and disks, or differs between nodes"
          to_do: "roost status shows the value to set on every node"
      - alert: RoostSlowSends
        expr: histogram_quantile(0.99, sum by (le) (rate(roost_acknowledge_seconds_bucket[5m]))) > 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "1% of writes take over {{ $value | humanizeDuration }} to be acknowledged"
          to_do: "roost status --watch shows which node is slow"
      - alert: RoostClockWrong
        expr: roost_clock_wrong == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The clock of {{ $labels.instance }} is wrong"
          to_do: "Synchronize it with NTP"
      - alert: RoostStatesDiffer
        expr: roost_states_differ == 1
        labels: {severity: critical}
        annotations:
          summary: "Node states have diverged, and no majority agrees on one"
          to_do: "Run roost check on each node, and replace the one that has diverged"
      - alert: RoostFewFilesLeft
        expr: process_open_fds{job="roost"} / process_max_fds{job="roost"} > 0.9
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is close to its open file limit"
          to_do: "Raise LimitNOFILE: each WebSocket uses one file descriptor"
      - alert: RoostCertificateExpiring
        # ACME renews with a third of the lifetime left, however short that is.
        expr: >-
          (roost_certificate_expiry_timestamp_seconds - time() > 0) < 14 * 86400
          unless roost_certificate_expiry_timestamp_seconds - time() > roost_certificate_lifetime_seconds{source="acme"} / 4
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          to_do: "Renew it. roost status shows why a renewal failed or was refused"
      - alert: RoostClusterCertificateExpiring
        expr: (roost_cluster_certificate_expiry_timestamp_seconds > 0) - time() < 365 * 86400
        labels: {severity: warning}
        annotations:
          summary: "The cluster's CA or the node certificate of {{ $labels.instance }} expires within a year"
          to_do: "roost keys rotate-ca start"
      - alert: RoostCertificateExpired
        expr: (roost_certificate_expiry_timestamp_seconds > 0) <= time()
        labels: {severity: critical}
        annotations:
          summary: "The certificate of {{ $labels.instance }} has expired: clients reject it"
          to_do: "Renew it. roost status shows why a renewal failed or was refused"
      - alert: RoostCertificateMissing
        expr: roost_certificate_expiry_timestamp_seconds == 0
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has no certificate from ACME"
          to_do: "roost status shows why the order failed"
      - alert: RoostWebhookBehind
        expr: max by (webhook) (roost_webhook_lag_events) > 10000
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The webhook {{ $labels.webhook }} is {{ $value }} events behind"
          to_do: "roost webhook status shows how its receiver responds"
      - alert: RoostOutboundFailing
        expr: max by (caller, name) (roost_outbound_failing) > 0
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: "Calls to an outside service keep failing: {{ $labels.caller }} {{ $labels.name }}"
          to_do: "roost status names the likely cause and the remedy"
      - alert: RoostPushCredentialsRejected
        expr: max by (name) (roost_push_credentials_rejected) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The push service rejects the credentials of {{ $labels.name }}"
          to_do: "roost push status shows its response"
      - alert: RoostWeChatCredentialsRejected
        expr: max by (name) (roost_wechat_credentials_rejected) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "WeChat rejects the replies of {{ $labels.name }}"
          to_do: "roost wechat status shows its response"
      - alert: RoostWeChatCallbacksUncommitted
        expr: sum by (name) (increase(roost_wechat_callbacks_total{outcome="uncommitted"}[10m])) > 2
        labels: {severity: critical}
        annotations:
          summary: "Messages to the official account {{ $labels.name }} may be lost"
          to_do: "WeChat retries only three times. The log says why they were not committed"
      - alert: RoostWeChatCallbacksInvalid
        # A node cannot tell a wrong token from a stranger, so it does not warn.
        expr: >-
          sum by (name) (increase(roost_wechat_callbacks_total{outcome="invalid"}[10m])) > 5
          unless sum by (name) (increase(roost_wechat_callbacks_total{outcome="stored"}[10m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "All recent callbacks of the official account {{ $labels.name }} are invalid"
          to_do: "Compare the bridge's token with WeChat's console. If they match, somebody else sends the requests"
      - alert: RoostSearchPurgeOverdue
        expr: roost_search_purge_age_seconds > 45 * 60
        labels: {severity: critical}
        annotations:
          summary: "The search index of {{ $labels.instance }} has text that was deleted {{ $value | humanizeDuration }} ago"
          to_do: "Check the node's CPU and disk. roost search rebuild removes the text at once"
      - alert: RoostSearchBehind
        expr: roost_search_lag_seconds > 10
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Searches at {{ $labels.instance }} miss new messages"
          to_do: "The indexer has low priority: check the node's CPU, and roost search status"
      - alert: RoostSearchIncomplete
        expr: roost_search_index_built_ratio < 1 and roost_search_enabled == 1
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The search index of {{ $labels.instance }} has been incomplete for an hour"
          to_do: "roost search status shows whether its build progresses, is paused or has failed"
      - alert: RoostSearchRepairedOften
        expr: increase(roost_search_index_repairs_total[1d]) > 3
        labels: {severity: warning}
        annotations:
          summary: "The search index of {{ $labels.instance }} was repaired several times in a day"
          to_do: "The node's log says why. Check its disk"
      - alert: RoostBackupFailing
        expr: max(roost_backup_failing) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Scheduled backups are failing"
          to_do: "roost status shows why"
      - alert: RoostBackupPaused
        expr: max(roost_backup_paused) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "Scheduled backups are paused, as after a restore"
          to_do: "roost backup schedule paused=no"
      - alert: RoostBackupAtRisk
        expr: roost_backup_at_risk > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} could not make or restore the backups"
          to_do: "roost status shows why"
      - alert: RoostBackupNeverSucceeded
        expr: max(roost_backup_scheduled) > 0 and max(roost_last_backup_time_ms) == 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "Backups are scheduled, and none has ever succeeded"
          to_do: "roost backup schedule shows what is wrong"
      - alert: RoostBackupOld
        expr: time() - max(roost_last_backup_time_ms > 0) / 1000 > 2 * 86400
        labels: {severity: warning}
        annotations:
          summary: "The last backup is {{ $value | humanizeDuration }} old"
          to_do: "roost backup schedule shows what is wrong"
