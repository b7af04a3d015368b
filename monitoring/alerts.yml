# What is worth waking somebody for. Prometheus reads this file (`rule_files`); `job` is what its configuration calls the
# nodes. What to do about each: docs/operations.md.
groups:
  - name: roost
    rules:
      - alert: RoostNodeDown
        expr: up{job="roost"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          to_do: "Start it; if its disk is lost, take another one: roost node replace N"
      - alert: RoostNoLeader
        expr: sum(roost_is_leader) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "No node leads: nothing can be stored"
          to_do: "A majority of the nodes must run, and reach each other"
      - alert: RoostPeerUnreached
        expr: roost_peer_reached == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not reach node {{ $labels.peer }}"
          to_do: "Is that node down, or the network between them?"
      - alert: RoostNodeBehind
        # Each figure is measured by one node: positions from separate scrapes cannot be compared.
        expr: (roost_peer_lag_entries > 20000 and roost_peer_reached == 1) or roost_apply_lag_entries > 20000
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.peer }}Node {{ . }}{{ else }}{{ $labels.instance }}{{ end }} is {{ $value }} entries behind"
          to_do: "Look at its disk and processors"
      - alert: RoostDiskFills
        expr: roost_data_bytes / (roost_data_limit_bytes > 0) > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has used {{ $value | humanizePercentage }} of its disk"
          to_do: "Make room, or keep less: roost check says where the space goes. Near the end sends are refused"
      - alert: RoostEvictionBlocked
        expr: roost_eviction_blocked > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is short of disk space, and eviction cannot help"
          to_do: "roost status says why. Free or add space on that node: once it is full, all nodes refuse sends"
      - alert: RoostSlowDisk
        expr: histogram_quantile(0.99, rate(roost_fsync_seconds_bucket[5m])) > 0.5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} takes {{ $value | humanizeDuration }} to make writes durable"
          to_do: "See what else writes there"
      - alert: RoostSlowSends
        expr: histogram_quantile(0.99, sum by (le) (rate(roost_acknowledge_seconds_bucket[5m]))) > 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "One change in a hundred takes over {{ $value | humanizeDuration }} to be acknowledged"
          to_do: "roost status --watch shows which node is slow"
      - alert: RoostClockWrong
        expr: roost_clock_wrong == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The clock of {{ $labels.instance }} is wrong"
          to_do: "Have it set by NTP"
      - alert: RoostStatesDiffer
        expr: roost_states_differ == 1
        labels: {severity: critical}
        annotations:
          summary: "Nodes have different states, and no majority says who is right"
          to_do: "roost check on each; replace the one that is wrong"
      - alert: RoostFewFilesLeft
        expr: process_open_fds{job="roost"} / process_max_fds{job="roost"} > 0.9
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has nearly as many open files as it may have"
          to_do: "Raise LimitNOFILE: each WebSocket is one"
      - alert: RoostCertificateExpiring
        # ACME renews with a third of the lifetime left, however short that is.
        expr: >-
          (roost_certificate_expiry_timestamp_seconds - time() > 0) < 14 * 86400
          unless roost_certificate_expiry_timestamp_seconds - time() > roost_certificate_lifetime_seconds{source="acme"} / 4
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          to_do: "Renew it. roost status says why a renewal failed or was refused"
      - alert: RoostCertificateExpired
        expr: (roost_certificate_expiry_timestamp_seconds > 0) <= time()
        labels: {severity: critical}
        annotations:
          summary: "The certificate of {{ $labels.instance }} has expired: clients reject it"
          to_do: "Renew it. roost status says why a renewal failed or was refused"
      - alert: RoostCertificateMissing
        expr: roost_certificate_expiry_timestamp_seconds == 0
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has no certificate from ACME"
          to_do: "roost status says why the order failed"
      - alert: RoostWebhookBehind
        expr: max by (webhook) (roost_webhook_lag_events) > 10000
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The webhook {{ $labels.webhook }} was not called with {{ $value }} events yet"
          to_do: "roost webhook status says what its receiver answers"
      - alert: RoostBackupFailing
        expr: max(roost_backup_failing) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Scheduled backups fail"
          to_do: "roost status says why"
      - alert: RoostBackupNeverSucceeded
        expr: max(roost_backup_scheduled) > 0 and max(roost_last_backup_time_ms) == 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "Backups are scheduled, and none has ever succeeded"
          to_do: "roost backup schedule says what is wrong"
      - alert: RoostBackupOld
        expr: time() - max(roost_last_backup_time_ms > 0) / 1000 > 2 * 86400
        labels: {severity: warning}
        annotations:
          summary: "The last backup is {{ $value | humanizeDuration }} old"
          to_do: "roost backup schedule says what is wrong"
