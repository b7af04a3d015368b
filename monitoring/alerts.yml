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
          to_do: "On its machine, roost status shows why it stopped and how to start it"

      # The nodes' findings. One that several nodes report is one alert.
      - alert: RoostSendsFail
        # A node that is cut off sees an outage too, so only the leader counts while there is one.
        expr: >-
          max by (code, node, name) (
            (roost_finding{level="outage"} and on (instance) roost_is_leader == 1)
            or (roost_finding{level="outage"} unless on () roost_is_leader == 1))
        for: 30s
        labels: {severity: critical}
        annotations: &finding
          summary: "{{ $labels.code }}{{ with $labels.name }} of {{ . }}{{ end }}{{ with $labels.node }} at node {{ . }}{{ end }}"
          to_do: "roost status shows the cause and the next command"
      - alert: RoostUrgentFinding
        # Data or clients are at risk, although sends may work.
        expr: >-
          max by (code, node, name) (roost_finding{code=~"fault|disk_hung|eviction_blocked|states_differ|files_unavailable|file_objects_lost|certificate_invalid|certificate_missing|search_purge_overdue"})
        for: 30s
        labels: {severity: critical}
        annotations: *finding
      - alert: RoostFinding
        # RoostNodeDown covers a node that Prometheus cannot reach either.
        expr: >-
          max by (code, node, name) (
            roost_finding{level=~"degraded|failure|warning", code!~"fault|disk_hung|eviction_blocked|states_differ|files_unavailable|file_objects_lost|certificate_invalid|certificate_missing|search_purge_overdue"}
            unless (roost_finding{code=~"node_down|replica_down"} and on () up{job="roost"} == 0))
        for: 2m
        labels: {severity: warning}
        annotations: *finding

      # Trends, which take a history that only Prometheus has.
      - alert: RoostSlowDisk
        expr: histogram_quantile(0.99, rate(roost_fsync_seconds_bucket[5m])) > 0.5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} takes {{ $value | humanizeDuration }} to fsync (p99)"
          to_do: "Check what else writes to that disk"
      - alert: RoostSlowSends
        expr: histogram_quantile(0.99, sum by (le) (rate(roost_acknowledge_seconds_bucket[5m]))) > 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "1% of writes take over {{ $value | humanizeDuration }} to be acknowledged"
          to_do: "roost status --watch shows which node is slow"
      - alert: RoostFewFilesLeft
        expr: process_open_fds{job="roost"} / process_max_fds{job="roost"} > 0.9
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is close to its open file limit"
          to_do: "Raise LimitNOFILE: each WebSocket uses one file descriptor"
      - alert: RoostWebhookBehind
        expr: max by (webhook) (roost_webhook_lag_events) > 10000
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The webhook {{ $labels.webhook }} is {{ $value }} events behind"
          to_do: "roost webhook status shows how its receiver responds"
      - alert: RoostSiteAccessPending
        # While the link is down, the finding site_silent covers it.
        expr: max by (site) (roost_site_access_pending) == 1 and max by (site) (roost_site_link_up) == 1
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "The site {{ $labels.site }} has contact, but has not confirmed a change of access"
          to_do: "Suspended people may still chat there. Run roost status at the site"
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
