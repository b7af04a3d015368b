# Each alert fires where it should, and none where all is well. Checked by `.ci/run alerts`.
rule_files: [alerts.yml]
evaluation_interval: 30s
tests:
  - name: a search index in trouble at a, a healthy one at b, and none at c
    interval: 1m
    input_series:
      - {series: 'roost_search_enabled{instance="a"}', values: '1x70'}
      - {series: 'roost_search_enabled{instance="b"}', values: '1x70'}
      - {series: 'roost_search_enabled{instance="c"}', values: '0x70'}
      - {series: 'roost_search_index_built_ratio{instance="a"}', values: '0.4x70'}
      - {series: 'roost_search_index_built_ratio{instance="b"}', values: '0.4x20 1x50'}
      - {series: 'roost_search_index_built_ratio{instance="c"}', values: '0x70'}
      - {series: 'roost_search_purge_age_seconds{instance="a"}', values: '0+60x70'}
      - {series: 'roost_search_purge_age_seconds{instance="b"}', values: '0+60x31 0+60x31'}
      - {series: 'roost_search_lag_seconds{instance="a"}', values: '30x70'}
      - {series: 'roost_search_lag_seconds{instance="b"}', values: '0.2x12 30x3 0.2x50'}
      - {series: 'roost_search_index_repairs_total{instance="a"}', values: '0x10 1+1x5 6x50'}
      - {series: 'roost_search_index_repairs_total{instance="b"}', values: '0x10 1x60'}
    alert_rule_test:
      - {eval_time: 45m, alertname: RoostSearchPurgeOverdue, exp_alerts: []}
      - eval_time: 46m
        alertname: RoostSearchPurgeOverdue
        exp_alerts:
          - exp_labels: {instance: 'a', severity: 'critical'}
            exp_annotations:
              summary: "The search index of a has text that was deleted 46m 0s ago"
              to_do: "Check the node's CPU and disk. roost search rebuild removes the text at once"
      - eval_time: 15m
        alertname: RoostSearchBehind
        exp_alerts:
          - exp_labels: {instance: 'a', severity: 'warning'}
            exp_annotations:
              summary: "Searches at a miss new messages"
              to_do: "The indexer has low priority: check the node's CPU, and roost search status"
      - eval_time: 65m
        alertname: RoostSearchIncomplete
        exp_alerts:
          - exp_labels: {instance: 'a', severity: 'warning'}
            exp_annotations:
              summary: "The search index of a has been incomplete for an hour"
              to_do: "roost search status shows whether its build progresses, is paused or has failed"
      - eval_time: 60m
        alertname: RoostSearchRepairedOften
        exp_alerts:
          - exp_labels: {instance: 'a', severity: 'warning'}
            exp_annotations:
              summary: "The search index of a was repaired several times in a day"
              to_do: "The node's log says why. Check its disk"
  - name: timers that are too short for the links
    interval: 30s
    input_series:
      - {series: 'roost_peer_latency_recommended_seconds{instance="a"}', values: '0.25x40'}
    alert_rule_test:
      - eval_time: 15m
        alertname: RoostPeerLatencyWrong
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: "peer_latency is too low for the links and disks, or differs between nodes"
              to_do: "roost status shows the value to set on every node"
  - interval: 30s
    input_series:
      - {series: 'up{job="roost", instance="a"}', values: '0x40'}
    alert_rule_test:
      - eval_time: 20m
        alertname: RoostNodeDown
        exp_alerts:
          - exp_labels: {instance: 'a', job: 'roost', severity: 'warning'}
            exp_annotations:
              summary: 'a is not responding'
              to_do: 'Start the node. If its disk is lost, replace the node: roost node replace N'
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
              summary: 'The cluster has no leader and cannot accept writes'
              to_do: 'Restore quorum: a majority of the nodes must be running and able to reach each other'
  - interval: 30s
    input_series:
      - {series: 'roost_peer_reached{instance="a", peer="3"}', values: '0x40'}
    alert_rule_test:
      - eval_time: 20m
        alertname: RoostPeerUnreached
        exp_alerts:
          - exp_labels: {instance: 'a', peer: '3', severity: 'warning'}
            exp_annotations:
              summary: 'a cannot reach node 3'
              to_do: 'Check that node and the network between the two'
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
              to_do: 'Check its disk and CPU load'
          - exp_labels: {instance: 'b', severity: 'warning'}
            exp_annotations:
              summary: 'b is 30000 entries behind'
              to_do: 'Check its disk and CPU load'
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
              to_do: 'Free disk space or reduce retention; roost check shows what uses the space. Sends are refused when the disk is nearly full'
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
              to_do: 'roost status shows why. Free or add space on that node: once it is full, all nodes refuse sends'
  - interval: 30s
    input_series:
      - {series: 'roost_disk_hung{instance="a"}', values: '1x4'}
      - {series: 'roost_disk_hung{instance="b"}', values: '0x4'}
      - {series: 'roost_job_unhealthy{instance="a",name="backups"}', values: '1x4'}
      - {series: 'roost_job_unhealthy{instance="a",name="scrub"}', values: '0x4'}
    alert_rule_test:
      - eval_time: 1m
        alertname: RoostDiskHung
        exp_alerts:
          - exp_labels: {instance: 'a', severity: 'critical'}
            exp_annotations:
              summary: 'The disk of a completes no write'
              to_do: "Check that disk and the kernel's log, and stop no other node"
      - eval_time: 2m
        alertname: RoostJobUnhealthy
        exp_alerts:
          - exp_labels: {instance: 'a', name: 'backups', severity: 'warning'}
            exp_annotations:
              summary: 'The background job backups of a keeps failing or is overdue'
              to_do: "roost status shows why, and the node's log has the details"
  - interval: 30s
    input_series:
      - {series: 'roost_erasure_overdue{instance="a"}', values: '1x40'}
      - {series: 'roost_erasure_overdue{instance="b"}', values: '0x40'}
      - {series: 'roost_no_recovery_copy{instance="b"}', values: '1x40'}
    alert_rule_test:
      - eval_time: 20m
        alertname: RoostNoRecoveryCopy
        exp_alerts:
          - exp_labels: {instance: 'b', severity: 'warning'}
            exp_annotations:
              summary: 'b runs on sled without a recovery copy, so a power loss can corrupt its store'
              to_do: 'Add disk space, or raise max_disk'
      - eval_time: 20m
        alertname: RoostErasureOverdue
        exp_alerts:
          - exp_labels: {instance: 'a', severity: 'warning'}
            exp_annotations:
              summary: 'a may keep deleted text past the erasure deadline'
              to_do: 'roost erasure status shows what the node waits for'
  - interval: 30s
    input_series:
      - {series: 'roost_file_parts_unavailable{instance="a"}', values: '2x40'}
      - {series: 'roost_file_parts_unavailable{instance="b"}', values: '0x40'}
    alert_rule_test:
      - eval_time: 20m
        alertname: RoostFilesUnavailable
        exp_alerts:
          - exp_labels: {instance: 'a', severity: 'critical'}
            exp_annotations:
              summary: 'a finds no intact copy of 2 parts of files'
              to_do: 'Start the nodes that are down. The log names the files; a backup may still have them'
  - interval: 30s
    input_series:
      - {series: 'roost_file_objects_lost{instance="a"}', values: '2x40'}
      - {series: 'roost_file_objects_lost{instance="b"}', values: '0x40'}
    alert_rule_test:
      - eval_time: 1m
        alertname: RoostFileObjectsLost
        exp_alerts:
          - exp_labels: {instance: 'a', severity: 'critical'}
            exp_annotations:
              summary: 'a finds 2 objects of files missing or corrupt in the bucket'
              to_do: "roost files check lists them. Check the bucket's lifecycle rules; a backup may still have the files"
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
              summary: 'The disk of a takes 1.98s to fsync (p99)'
              to_do: 'Check what else writes to that disk'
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
              summary: '1% of writes take over 1.98s to be acknowledged'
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
              to_do: 'Synchronize it with NTP'
  - interval: 30s
    input_series:
      - {series: 'roost_states_differ{instance="a"}', values: '1x40'}
    alert_rule_test:
      - eval_time: 20m
        alertname: RoostStatesDiffer
        exp_alerts:
          - exp_labels: {instance: 'a', severity: 'critical'}
            exp_annotations:
              summary: 'Node states have diverged, and no majority agrees on one'
              to_do: 'Run roost check on each node, and replace the one that has diverged'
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
              summary: 'a is close to its open file limit'
              to_do: 'Raise LimitNOFILE: each WebSocket uses one file descriptor'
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
              to_do: 'Renew it. roost status shows why a renewal failed or was refused'
          - exp_labels: {instance: 'f', source: 'file', severity: 'warning'}
            exp_annotations:
              summary: 'The certificate of f expires in 5d 0h 0m 0s'
              to_do: 'Renew it. roost status shows why a renewal failed or was refused'
      - eval_time: 20m
        alertname: RoostCertificateExpired
        exp_alerts:
          - exp_labels: {instance: 'd', source: 'file', severity: 'critical'}
            exp_annotations:
              summary: 'The certificate of d has expired: clients reject it'
              to_do: 'Renew it. roost status shows why a renewal failed or was refused'
      - eval_time: 20m
        alertname: RoostCertificateMissing
        exp_alerts:
          - exp_labels: {instance: 'e', source: 'acme', severity: 'critical'}
            exp_annotations:
              summary: 'e has no certificate from ACME'
              to_do: 'roost status shows why the order failed'
  - interval: 30s
    input_series:
      - {series: 'roost_webhook_lag_events{instance="a", webhook="shop"}', values: '20000x40'}
    alert_rule_test:
      - eval_time: 20m
        alertname: RoostWebhookBehind
        exp_alerts:
          - exp_labels: {webhook: 'shop', severity: 'warning'}
            exp_annotations:
              summary: 'The webhook shop is 20000 events behind'
              to_do: 'roost webhook status shows how its receiver responds'
  - interval: 30s
    input_series:
      - {series: 'roost_push_credentials_rejected{instance="a", name="ios"}', values: '1x20'}
      - {series: 'roost_wechat_credentials_rejected{instance="a", name="shop"}', values: '1x20'}
      - {series: 'roost_wechat_callbacks_total{instance="a", name="shop", outcome="uncommitted"}', values: '0x10 4x10'}
      - {series: 'roost_wechat_callbacks_total{instance="a", name="shop", outcome="invalid"}', values: '0+1x20'}
      - {series: 'roost_wechat_callbacks_total{instance="a", name="desk", outcome="invalid"}', values: '0+1x20'}
      - {series: 'roost_wechat_callbacks_total{instance="b", name="desk", outcome="stored"}', values: '0+1x20'}
    alert_rule_test:
      - eval_time: 8m
        alertname: RoostWeChatCallbacksInvalid
        exp_alerts:
          - exp_labels: {name: 'shop', severity: 'warning'}
            exp_annotations:
              summary: 'All recent callbacks of the official account shop are invalid'
              to_do: "Compare the bridge's token with WeChat's console. If they match, somebody else sends the requests"
      - eval_time: 8m
        alertname: RoostPushCredentialsRejected
        exp_alerts:
          - exp_labels: {name: 'ios', severity: 'warning'}
            exp_annotations:
              summary: 'The push service rejects the credentials of ios'
              to_do: 'roost push status shows its response'
      - eval_time: 8m
        alertname: RoostWeChatCredentialsRejected
        exp_alerts:
          - exp_labels: {name: 'shop', severity: 'warning'}
            exp_annotations:
              summary: 'WeChat rejects the replies of shop'
              to_do: 'roost wechat status shows its response'
      - eval_time: 8m
        alertname: RoostWeChatCallbacksUncommitted
        exp_alerts:
          - exp_labels: {name: 'shop', severity: 'critical'}
            exp_annotations:
              summary: 'Messages to the official account shop may be lost'
              to_do: 'WeChat retries only three times. The log says why they were not committed'
  - interval: 1m
    input_series:
      - {series: 'roost_outbound_failing{instance="a",caller="push",name="ios"}', values: '1 1 0'}
    alert_rule_test:
      - eval_time: 1m
        alertname: RoostOutboundFailing
        exp_alerts:
          - exp_labels: {caller: 'push', name: 'ios', severity: 'warning'}
            exp_annotations:
              summary: 'Calls to an outside service keep failing: push ios'
              to_do: 'roost status names the likely cause and the remedy'
      - {eval_time: 2m, alertname: RoostOutboundFailing, exp_alerts: []}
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
            exp_annotations: {summary: 'Scheduled backups are failing', to_do: 'roost status shows why'}
      - eval_time: 65m
        alertname: RoostBackupNeverSucceeded
        exp_alerts:
          - exp_labels: {severity: 'warning'}
            exp_annotations:
              summary: 'Backups are scheduled, and none has ever succeeded'
              to_do: 'roost backup schedule shows what is wrong'
      - {eval_time: 75m, alertname: RoostBackupFailing, exp_alerts: []}
      - {eval_time: 75m, alertname: RoostBackupNeverSucceeded, exp_alerts: []}
  - interval: 1m
    input_series:
      - {series: 'roost_backup_paused{instance="a"}', values: '1x70 0x10'}
      - {series: 'roost_backup_at_risk{instance="a"}', values: '1x70 0x10'}
      - {series: 'roost_cluster_certificate_expiry_timestamp_seconds{instance="a"}', values: '31539000x80'}
    alert_rule_test:
      - eval_time: 65m
        alertname: RoostBackupPaused
        exp_alerts:
          - exp_labels: {severity: 'warning'}
            exp_annotations:
              summary: 'Scheduled backups are paused, as after a restore'
              to_do: 'roost backup schedule paused=no'
      - eval_time: 65m
        alertname: RoostBackupAtRisk
        exp_alerts:
          - exp_labels: {instance: 'a', severity: 'warning'}
            exp_annotations: {summary: 'a could not make or restore the backups', to_do: 'roost status shows why'}
      - eval_time: 65m
        alertname: RoostClusterCertificateExpiring
        exp_alerts:
          - exp_labels: {instance: 'a', severity: 'warning'}
            exp_annotations:
              summary: "The cluster's CA or the node certificate of a expires within a year"
              to_do: 'roost keys rotate-ca start'
      - {eval_time: 10m, alertname: RoostClusterCertificateExpiring, exp_alerts: []}
      - {eval_time: 75m, alertname: RoostBackupPaused, exp_alerts: []}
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
              to_do: 'roost backup schedule shows what is wrong'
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
      - {series: 'roost_peer_latency_recommended_seconds{instance="a"}', values: '0x40'}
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
      - {eval_time: 15m, alertname: RoostPeerLatencyWrong, exp_alerts: []}
      - {eval_time: 15m, alertname: RoostStatesDiffer, exp_alerts: []}
      - {eval_time: 15m, alertname: RoostFewFilesLeft, exp_alerts: []}
      - {eval_time: 15m, alertname: RoostWebhookBehind, exp_alerts: []}
      - {eval_time: 15m, alertname: RoostBackupOld, exp_alerts: []}
