# Each alert fires where it should, and none where all is well. Checked by `.ci/run alerts`.
rule_files: [alerts.yml]
evaluation_interval: 30s
tests:
  - name: a stopped node is only RoostNodeDown
    interval: 30s
    input_series:
      - {series: 'roost_is_leader{instance="a"}', values: '1x20'}
      - {series: 'roost_finding{instance="a", code="node_down", level="degraded", node="3", name=""}', values: '1x20'}
      - {series: 'roost_finding{instance="b", code="node_down", level="degraded", node="3", name=""}', values: '1x20'}
      - {series: 'up{job="roost", instance="c"}', values: '0x20'}
    alert_rule_test:
      - {eval_time: 5m, alertname: RoostFinding, exp_alerts: []}
      - {eval_time: 5m, alertname: RoostSendsFail, exp_alerts: []}
  - name: a node that is cut off is one alert, and no outage
    interval: 30s
    input_series:
      - {series: 'roost_is_leader{instance="a"}', values: '1x20'}
      - {series: 'roost_finding{instance="a", code="node_down", level="degraded", node="3", name=""}', values: '1x20'}
      - {series: 'roost_finding{instance="b", code="node_down", level="degraded", node="3", name=""}', values: '1x20'}
      - {series: 'roost_finding{instance="c", code="no_quorum", level="outage", node="1", name=""}', values: '1x20'}
    alert_rule_test:
      - eval_time: 5m
        alertname: RoostFinding
        exp_alerts:
          - exp_labels: {code: node_down, node: '3', severity: warning}
            exp_annotations: {summary: 'node_down at node 3', to_do: 'roost status shows the cause and the next command'}
      - {eval_time: 5m, alertname: RoostSendsFail, exp_alerts: []}
  - name: a lost quorum
    interval: 30s
    input_series:
      - {series: 'roost_is_leader{instance="c"}', values: '0x20'}
      - {series: 'roost_finding{instance="c", code="no_quorum", level="outage", node="1", name=""}', values: '1x20'}
    alert_rule_test:
      - eval_time: 5m
        alertname: RoostSendsFail
        exp_alerts:
          - exp_labels: {code: no_quorum, node: '1', severity: critical}
            exp_annotations: {summary: 'no_quorum at node 1', to_do: 'roost status shows the cause and the next command'}
  - name: findings of each level
    interval: 30s
    input_series:
      - {series: 'roost_is_leader{instance="a"}', values: '1x20'}
      - {series: 'roost_finding{instance="a", code="disk_full", level="outage", node="2", name=""}', values: '1x20'}
      - {series: 'roost_finding{instance="b", code="disk_full", level="outage", node="2", name=""}', values: '1x20'}
      - {series: 'roost_finding{instance="c", code="disk_hung", level="degraded", node="3", name=""}', values: '1x20'}
      - {series: 'roost_finding{instance="a", code="push_failing", level="warning", node="1", name="ios"}', values: '1x20'}
      - {series: 'roost_finding{instance="a", code="two_voters", level="info", node="", name=""}', values: '1x20'}
    alert_rule_test:
      - eval_time: 5m
        alertname: RoostSendsFail
        exp_alerts:
          - exp_labels: {code: disk_full, node: '2', severity: critical}
            exp_annotations: {summary: 'disk_full at node 2', to_do: 'roost status shows the cause and the next command'}
      - eval_time: 5m
        alertname: RoostUrgentFinding
        exp_alerts:
          - exp_labels: {code: disk_hung, node: '3', severity: critical}
            exp_annotations: {summary: 'disk_hung at node 3', to_do: 'roost status shows the cause and the next command'}
      - eval_time: 5m
        alertname: RoostFinding
        exp_alerts:
          - exp_labels: {code: push_failing, name: ios, node: '1', severity: warning}
            exp_annotations: {summary: 'push_failing of ios at node 1', to_do: 'roost status shows the cause and the next command'}
  - name: a stopped site and a silent one are one alert each
    interval: 1m
    input_series:
      - {series: 'roost_finding{instance="a", code="site_stopped", level="degraded", node="", name="mine"}', values: '1x40'}
      - {series: 'roost_finding{instance="b", code="site_stopped", level="degraded", node="", name="mine"}', values: '1x40'}
      - {series: 'roost_finding{instance="a", code="site_silent", level="warning", node="", name="ship"}', values: '1x40'}
      - {series: 'roost_site_link_up{instance="a", site="ship"}', values: '0x40'}
      - {series: 'roost_site_access_pending{instance="a", site="ship"}', values: '1x40'}
    alert_rule_test:
      - eval_time: 5m
        alertname: RoostFinding
        exp_alerts:
          - exp_labels: {code: site_stopped, name: mine, severity: warning}
            exp_annotations: {summary: 'site_stopped of mine', to_do: 'roost status shows the cause and the next command'}
          - exp_labels: {code: site_silent, name: ship, severity: warning}
            exp_annotations: {summary: 'site_silent of ship', to_do: 'roost status shows the cause and the next command'}
      - {eval_time: 35m, alertname: RoostSiteAccessPending, exp_alerts: []}
  - name: a site that calls one node and confirms no change of access, and one that does
    interval: 1m
    input_series:
      - {series: 'roost_site_link_up{instance="a", site="ship"}', values: '0x40'}
      - {series: 'roost_site_link_up{instance="b", site="ship"}', values: '1x40'}
      - {series: 'roost_site_access_pending{instance="a", site="ship"}', values: '1x40'}
      - {series: 'roost_site_access_pending{instance="b", site="ship"}', values: '1x40'}
      - {series: 'roost_site_link_up{instance="a", site="shop"}', values: '1x40'}
      - {series: 'roost_site_access_pending{instance="a", site="shop"}', values: '1x5 0x25 1x10'}
    alert_rule_test:
      - eval_time: 35m
        alertname: RoostSiteAccessPending
        exp_alerts:
          - exp_labels: {site: ship, severity: warning}
            exp_annotations:
              summary: "The site ship has contact, but has not confirmed a change of access"
              to_do: "Suspended people may still chat there. Run roost status at the site"
  - name: a search index in trouble at a, a healthy one at b, and none at c
    interval: 1m
    input_series:
      - {series: 'roost_search_enabled{instance="a"}', values: '1x70'}
      - {series: 'roost_search_enabled{instance="b"}', values: '1x70'}
      - {series: 'roost_search_enabled{instance="c"}', values: '0x70'}
      - {series: 'roost_search_index_built_ratio{instance="a"}', values: '0.4x70'}
      - {series: 'roost_search_index_built_ratio{instance="b"}', values: '0.4x20 1x50'}
      - {series: 'roost_search_index_built_ratio{instance="c"}', values: '0x70'}
      - {series: 'roost_search_lag_seconds{instance="a"}', values: '30x70'}
      - {series: 'roost_search_lag_seconds{instance="b"}', values: '0.2x12 30x3 0.2x50'}
      - {series: 'roost_search_index_repairs_total{instance="a"}', values: '0x10 1+1x5 6x50'}
      - {series: 'roost_search_index_repairs_total{instance="b"}', values: '0x10 1x60'}
    alert_rule_test:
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
              to_do: 'On its machine, roost status shows why it stopped and how to start it'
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
        alertname: RoostWeChatCallbacksUncommitted
        exp_alerts:
          - exp_labels: {name: 'shop', severity: 'critical'}
            exp_annotations:
              summary: 'Messages to the official account shop may be lost'
              to_do: 'WeChat retries only three times. The log says why they were not committed'
  - interval: 1m
    input_series:
      - {series: 'roost_last_backup_time_ms{instance="a"}', values: '0x70 1000x10'}
      - {series: 'roost_backup_scheduled{instance="a"}', values: '1x80'}
    alert_rule_test:
      - eval_time: 65m
        alertname: RoostBackupNeverSucceeded
        exp_alerts:
          - exp_labels: {severity: 'warning'}
            exp_annotations:
              summary: 'Backups are scheduled, and none has ever succeeded'
              to_do: 'roost backup schedule shows what is wrong'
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
              to_do: 'roost backup schedule shows what is wrong'
  - interval: 30s
    input_series:
      - {series: 'up{job="roost", instance="a"}', values: '1x40'}
      - {series: 'roost_is_leader{instance="a"}', values: '1x40'}
      - {series: 'roost_is_leader{instance="b"}', values: '0x40'}
      - {series: 'roost_fsync_seconds_bucket{instance="a", le="0.001"}', values: '0+60x40'}
      - {series: 'roost_fsync_seconds_bucket{instance="a", le="+Inf"}', values: '0+60x40'}
      - {series: 'roost_acknowledge_seconds_bucket{instance="a", le="0.002"}', values: '0+60x40'}
      - {series: 'roost_acknowledge_seconds_bucket{instance="a", le="+Inf"}', values: '0+60x40'}
      - {series: 'process_open_fds{job="roost", instance="a"}', values: '100x40'}
      - {series: 'process_max_fds{job="roost", instance="a"}', values: '1000x40'}
      - {series: 'roost_webhook_lag_events{instance="a", webhook="shop"}', values: '3x40'}
      - {series: 'roost_last_backup_time_ms{instance="a"}', values: '0x40'}
    alert_rule_test:
      - {eval_time: 15m, alertname: RoostNodeDown, exp_alerts: []}
      - {eval_time: 15m, alertname: RoostSlowDisk, exp_alerts: []}
      - {eval_time: 15m, alertname: RoostSlowSends, exp_alerts: []}
      - {eval_time: 15m, alertname: RoostFewFilesLeft, exp_alerts: []}
      - {eval_time: 15m, alertname: RoostWebhookBehind, exp_alerts: []}
      - {eval_time: 15m, alertname: RoostBackupOld, exp_alerts: []}
