# Prometheus alert rules for Quorate. Load them with `rule_files: [rules.yml]`.
groups:
  - name: quorate
    rules:
      - alert: QuorateNoLeader
        expr: sum(quorate_raft_leader) < 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The cluster has no leader. Budgets hold on what each node has; nothing can be changed.
      - alert: QuorateErrors
        expr: sum(rate(quorate_responses_5xx_total[5m])) > 0.05 * sum(rate(quorate_requests_total[5m]))
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: More than 5 % of all requests end with a 5xx. `quoratectl health` says at which provider.
      - alert: QuorateProviderDown
        expr: max(quorate_breakers_open) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The cluster asks at least one model no more, because its provider fails.
      - alert: QuorateSlow
        expr: histogram_quantile(0.99, sum by (le) (rate(quorate_overhead_seconds_bucket[5m]))) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The gateway itself takes over 100 ms of one request in a hundred.
      - alert: QuorateDiskLow
        expr: max(quorate_disk_low) > 0
        labels: {severity: critical}
        annotations:
          summary: The disk of a node is nearly full, and it refuses new requests.
      - alert: QuorateRecordsDropped
        expr: sum(rate(quorate_records_dropped_total[10m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Requests are served and not recorded. The disk is full, or cannot follow.
      - alert: QuorateRecordsUncopied
        expr: sum(rate(quorate_records_uncopied_total[10m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Records are on one node only. The other nodes are away, or their disks are full.
