# Each alert fires where it should, and none where all is well. Checked by `just alerts`.
rule_files: [alerts.yml]
evaluation_interval: 30s
tests:
  - interval: 30s
    input_series:
      - {series: 'up{job="roost", instance="a"}', values: '0x40'}
    alert_rule_test:
      - eval_time: 20m
        alertname: RoostNodeDown
        exp_alerts:
          - exp_labels: {instance: 'a', job: 'roost', severity: 'warning'}
            exp_annotations:
              summary: 'a does not answer'
              to_do: 'Start it; if its disk is lost, take another one: roost node replace N'
  - interval: 30s
    input_series:
      - {series: 'roost_is_leader{instance="a"}', values: '0x40'}
      - {series: 'roost_is_leader{instance="b"}', values: '0x40'}
    alert_rule_test:
      - eval_time: 20m
        alertname: RoostNoLeader
        exp_alerts:
          - exp_labels: {severity: 'critical'}
            exp_annotations:
              summary: 'No node leads: nothing can be stored'
              to_do: 'A majority of the nodes must run, and reach each other'
  - interval: 30s
    input_series:
      - {series: 'roost_peer_reached{instance="a", peer="3"}', values: '0x40'}
    alert_rule_test:
      - eval_time: 20m
        alertname: RoostPeerUnreached
        exp_alerts:
          - exp_labels: {instance: 'a', peer: '3', severity: 'warning'}
            exp_annotations:
              summary: 'a does not reach node 3'
              to_do: 'Is that node down, or the network between them?'
  - interval: 30s
    input_series:
      - {series: 'roost_apply_lag_entries{instance="b"}', values: '30000x40'}
      - {series: 'roost_peer_lag_entries{instance="a", peer="3"}', values: '40000x40'}
      - {series: 'roost_peer_reached{instance="a", peer="3"}', values: '1x40'}
      - {series: 'roost_peer_lag_entries{instance="a", peer="4"}', values: '50000x40'}
      - {series: 'roost_peer_reached{instance="a", peer="4"}', values: '0x40'}
    alert_rule_test:
      - eval_time: 20m
        alertname: RoostNodeBehind
        exp_alerts:
          - exp_labels: {instance: 'a', peer: '3', severity: 'warning'}
            exp_annotations:
              summary: 'Node 3 is 40000 entries behind'
              to_do: 'Look at its disk and processors'
          - exp_labels: {instance: 'b', severity: 'warning'}
            exp_annotations:
              summary: 'b is 30000 entries behind'
              to_do: 'Look at its disk and processors'
  - interval: 30s
    input_series:
      - {series: 'roost_data_bytes{instance="a"}', values: '90x40'}
      - {series: 'roost_data_limit_bytes{instance="a"}', values: '100x40'}
    alert_rule_test:
      - eval_time: 20m
        alertname: RoostDiskFills
        exp_alerts:
          - exp_labels: {instance: 'a', severity: 'warning'}
            exp_annotations:
              summary: 'a has used 90% of its disk'
              to_do: 'Make room, or keep less: roost check says where the space goes. Near the end sends are refused'
  - interval: 30s
    input_series:
      - {series: 'roost_eviction_blocked{instance="a"}', values: '1x40'}
      - {series: 'roost_eviction_blocked{instance="b"}', values: '0x40'}
    alert_rule_test:
      - eval_time: 20m
        alertname: RoostEvictionBlocked
        exp_alerts:
          - exp_labels: {instance: 'a', severity: 'critical'}
            exp_annotations:
              summary: 'a is short of disk space, and eviction cannot help'
              to_do: 'roost status says why. Free or add space on that node: once it is full, all nodes refuse sends'
  - interval: 30s
    input_series:
      - {series: 'roost_fsync_seconds_bucket{instance="a", le="1"}', values: '0+60x40'}
      - {series: 'roost_fsync_seconds_bucket{instance="a", le="2"}', values: '0+120x40'}
      - {series: 'roost_fsync_seconds_bucket{instance="a", le="+Inf"}', values: '0+120x40'}
    alert_rule_test:
      - eval_time: 20m
        alertname: RoostSlowDisk
        exp_alerts:
          - exp_labels: {instance: 'a', severity: 'warning'}
            exp_annotations:
              summary: 'The disk of a takes 1.98s to make writes durable'
              to_do: 'See what else writes there'
  - interval: 30s
    input_series:
      - {series: 'roost_acknowledge_seconds_bucket{instance="a", le="1"}', values: '0+60x40'}
      - {series: 'roost_acknowledge_seconds_bucket{instance="a", le="2"}', values: '0+120x40'}
      - {series: 'roost_acknowledge_seconds_bucket{instance="a", le="+Inf"}', values: '0+120x40'}
    alert_rule_test:
      - eval_time: 20m
        alertname: RoostSlowSends
        exp_alerts:
          - exp_labels: {severity: 'critical'}
            exp_annotations:
              summary: 'One change in a hundred takes over 1.98s to be acknowledged'
              to_do: 'roost status --watch shows which node is slow'
  - interval: 30s
    input_series:
      - {series: 'roost_clock_wrong{instance="a"}', values: '1x40'}
    alert_rule_test:
      - eval_time: 20m
        alertname: RoostClockWrong
        exp_alerts:
          - exp_labels: {instance: 'a', severity: 'warning'}
            exp_annotations:
              summary: 'The clock of a is wrong'
              to_do: 'Have it set by NTP'
  - interval: 30s
    input_series:
      - {series: 'roost_states_differ{instance="a"}', values: '1x40'}
    alert_rule_test:
      - eval_time: 20m
        alertname: RoostStatesDiffer
        exp_alerts:
          - exp_labels: {instance: 'a', severity: 'critical'}
            exp_annotations:
              summary: 'Nodes have different states, and no majority says who is right'
              to_do: 'roost check on each; replace the one that is wrong'
  - interval: 30s
    input_series:
      - {series: 'process_open_fds{job="roost", instance="a"}', values: '950x40'}
      - {series: 'process_max_fds{job="roost", instance="a"}', values: '1000x40'}
    alert_rule_test:
      - eval_time: 20m
        alertname: RoostFewFilesLeft
        exp_alerts:
          - exp_labels: {instance: 'a', job: 'roost', severity: 'warning'}
            exp_annotations:
              summary: 'a has nearly as many open files as it may have'
              to_do: 'Raise LimitNOFILE: each WebSocket is one'
  - interval: 30s
    input_series:
      # At 20 minutes: five days left of 90, five of six, 60 of 90, expired, and none.
      - {series: 'roost_certificate_expiry_timestamp_seconds{instance="a", source="acme"}', values: '433200x40'}
      - {series: 'roost_certificate_lifetime_seconds{instance="a", source="acme"}', values: '7776000x40'}
      - {series: 'roost_certificate_expiry_timestamp_seconds{instance="b", source="acme"}', values: '433200x40'}
      - {series: 'roost_certificate_lifetime_seconds{instance="b", source="acme"}', values: '518400x40'}
      - {series: 'roost_certificate_expiry_timestamp_seconds{instance="c", source="file"}', values: '5185200x40'}
      - {series: 'roost_certificate_expiry_timestamp_seconds{instance="d", source="file"}', values: '60x40'}
      - {series: 'roost_certificate_expiry_timestamp_seconds{instance="e", source="acme"}', values: '0x40'}
      - {series: 'roost_certificate_expiry_timestamp_seconds{instance="f", source="file"}', values: '433200x40'}
      - {series: 'roost_certificate_lifetime_seconds{instance="f", source="file"}', values: '518400x40'}
    alert_rule_test:
      - eval_time: 20m
        alertname: RoostCertificateExpiring
        exp_alerts:
          - exp_labels: {instance: 'a', source: 'acme', severity: 'warning'}
            exp_annotations:
              summary: 'The certificate of a expires in 5d 0h 0m 0s'
              to_do: 'Renew it. roost status says why a renewal failed or was refused'
          - exp_labels: {instance: 'f', source: 'file', severity: 'warning'}
            exp_annotations:
              summary: 'The certificate of f expires in 5d 0h 0m 0s'
              to_do: 'Renew it. roost status says why a renewal failed or was refused'
      - eval_time: 20m
        alertname: RoostCertificateExpired
        exp_alerts:
          - exp_labels: {instance: 'd', source: 'file', severity: 'critical'}
            exp_annotations:
              summary: 'The certificate of d has expired: clients reject it'
              to_do: 'Renew it. roost status says why a renewal failed or was refused'
      - eval_time: 20m
        alertname: RoostCertificateMissing
        exp_alerts:
          - exp_labels: {instance: 'e', source: 'acme', severity: 'critical'}
            exp_annotations:
              summary: 'e has no certificate from ACME'
              to_do: 'roost status says why the order failed'
  - interval: 30s
    input_series:
      - {series: 'roost_webhook_lag_events{instance="a", webhook="shop"}', values: '20000x40'}
    alert_rule_test:
      - eval_time: 20m
        alertname: RoostWebhookBehind
        exp_alerts:
          - exp_labels: {webhook: 'shop', severity: 'warning'}
            exp_annotations:
              summary: 'The webhook shop was not called with 20000 events yet'
              to_do: 'roost webhook status says what its receiver answers'
  - interval: 1m
    input_series:
      - {series: 'roost_last_backup_time_ms{instance="a"}', values: '0x70 1000x10'}
      - {series: 'roost_backup_scheduled{instance="a"}', values: '1x80'}
      - {series: 'roost_backup_failing{instance="a"}', values: '1x70 0x10'}
    alert_rule_test:
      - eval_time: 10m
        alertname: RoostBackupFailing
        exp_alerts:
          - exp_labels: {severity: 'warning'}
            exp_annotations: {summary: 'Scheduled backups fail', to_do: 'roost status says why'}
      - eval_time: 65m
        alertname: RoostBackupNeverSucceeded
        exp_alerts:
          - exp_labels: {severity: 'warning'}
            exp_annotations:
              summary: 'Backups are scheduled, and none has ever succeeded'
              to_do: 'roost backup schedule says what is wrong'
      - {eval_time: 75m, alertname: RoostBackupFailing, exp_alerts: []}
      - {eval_time: 75m, alertname: RoostBackupNeverSucceeded, exp_alerts: []}
  - interval: 30s
    input_series:
      - {series: 'roost_last_backup_time_ms{instance="a"}', values: '1000x9000'}
    alert_rule_test:
      - eval_time: 3d
        alertname: RoostBackupOld
        exp_alerts:
          - exp_labels: {severity: 'warning'}
            exp_annotations:
              summary: 'The last backup is 2d 23h 59m 59s old'
              to_do: 'roost backup schedule says what is wrong'
  - interval: 30s
    input_series:
      - {series: 'up{job="roost", instance="a"}', values: '1x40'}
      - {series: 'roost_is_leader{instance="a"}', values: '1x40'}
      - {series: 'roost_is_leader{instance="b"}', values: '0x40'}
      - {series: 'roost_peer_reached{instance="a", peer="2"}', values: '1x40'}
      # Equal nodes at 1,000 entries a second, scraped 30 s apart.
      - {series: 'roost_log_position{instance="a", kind="applied"}', values: '30000+30000x40'}
      - {series: 'roost_log_position{instance="b", kind="applied"}', values: '0+30000x40'}
      - {series: 'roost_peer_lag_entries{instance="a", peer="2"}', values: '12x40'}
      - {series: 'roost_apply_lag_entries{instance="b"}', values: '3x40'}
      - {series: 'roost_data_bytes{instance="a"}', values: '50x40'}
      - {series: 'roost_data_limit_bytes{instance="a"}', values: '100x40'}
      - {series: 'roost_fsync_seconds_bucket{instance="a", le="0.001"}', values: '0+60x40'}
      - {series: 'roost_fsync_seconds_bucket{instance="a", le="+Inf"}', values: '0+60x40'}
      - {series: 'roost_acknowledge_seconds_bucket{instance="a", le="0.002"}', values: '0+60x40'}
      - {series: 'roost_acknowledge_seconds_bucket{instance="a", le="+Inf"}', values: '0+60x40'}
      - {series: 'roost_clock_wrong{instance="a"}', values: '0x40'}
      - {series: 'roost_states_differ{instance="a"}', values: '0x40'}
      - {series: 'process_open_fds{job="roost", instance="a"}', values: '100x40'}
      - {series: 'process_max_fds{job="roost", instance="a"}', values: '1000x40'}
      - {series: 'roost_webhook_lag_events{instance="a", webhook="shop"}', values: '3x40'}
      - {series: 'roost_last_backup_time_ms{instance="a"}', values: '0x40'}
    alert_rule_test:
      - {eval_time: 15m, alertname: RoostNodeDown, exp_alerts: []}
      - {eval_time: 15m, alertname: RoostNoLeader, exp_alerts: []}
      - {eval_time: 15m, alertname: RoostPeerUnreached, exp_alerts: []}
      - {eval_time: 15m, alertname: RoostNodeBehind, exp_alerts: []}
      - {eval_time: 15m, alertname: RoostDiskFills, exp_alerts: []}
      - {eval_time: 15m, alertname: RoostSlowDisk, exp_alerts: []}
      - {eval_time: 15m, alertname: RoostSlowSends, exp_alerts: []}
      - {eval_time: 15m, alertname: RoostClockWrong, exp_alerts: []}
      - {eval_time: 15m, alertname: RoostStatesDiffer, exp_alerts: []}
      - {eval_time: 15m, alertname: RoostFewFilesLeft, exp_alerts: []}
      - {eval_time: 15m, alertname: RoostWebhookBehind, exp_alerts: []}
      - {eval_time: 15m, alertname: RoostBackupOld, exp_alerts: []}
