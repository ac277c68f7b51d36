# For `promtool test rules`. Each check lists every alert that fires at that time.
rule_files: [../../packaging/observe/rules.yml]
tests:
  - name: a healthy cluster fires nothing
    interval: 1m
    input_series:
      - {series: 'up{job="quorate",instance="a"}', values: 1x1600}
      - {series: 'quorate_raft_leader{job="quorate",instance="a"}', values: 1x200}
      - {series: 'quorate_raft_has_leader{job="quorate",instance="a"}', values: 1x200}
      - {series: 'quorate_cluster_servers{job="quorate",instance="a"}', values: 3x200}
      - {series: 'quorate_cluster_servers_healthy{job="quorate",instance="a"}', values: 3x200}
      - {series: 'quorate_cluster_voters{job="quorate",instance="a"}', values: 3x200}
      - {series: 'quorate_cluster_failure_tolerance{job="quorate",instance="a"}', values: 1x200}
      - {series: 'quorate_disk_free_bytes{job="quorate",instance="a"}', values: 1000000-1x200}
      - {series: 'quorate_tls_certificate_expiry_seconds{job="quorate",instance="a"}', values: 0x200}
      - {series: 'quorate_peer_certificate_expiry_seconds{job="quorate",instance="a"}', values: 9000000x200}
      - {series: 'quorate_budget_limit{job="quorate",instance="a",budget="b",mode="hard"}', values: 10x200}
      - {series: 'quorate_budget_remaining{job="quorate",instance="a",budget="b",mode="hard"}', values: 5x200}
    promql_expr_test:
      - expr: &firing count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 3h
        exp_samples: []
  - name: every scrape fails
    interval: 1m
    input_series:
      - {series: 'up{job="quorate",instance="a"}', values: 1 0x20}
    promql_expr_test:
      - expr: *firing
        eval_time: 3m
        exp_samples:
          - {labels: '{alertname="QuorateDown"}', value: 1}
      - expr: *firing
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="QuorateDown"}', value: 1}
          - {labels: '{alertname="QuorateNodeDown"}', value: 1}
  - name: every target has vanished
    interval: 1m
    input_series:
      - {series: 'up{job="quorate",instance="a"}', values: 1 1 stale}
    promql_expr_test:
      - expr: *firing
        eval_time: 1m
        exp_samples: []
      - expr: *firing
        eval_time: 4m
        exp_samples:
          - {labels: '{alertname="QuorateDown"}', value: 1}
  - name: one node restarts, and later stays down
    interval: 1m
    input_series:
      - {series: 'up{job="quorate",instance="a"}', values: 1x1600}
      - {series: 'up{job="quorate",instance="b"}', values: 0 0 1 0x20}
    promql_expr_test:
      - expr: *firing
        eval_time: 7m
        exp_samples: []
      - expr: *firing
        eval_time: 9m
        exp_samples:
          - {labels: '{alertname="QuorateNodeDown"}', value: 1}
  - name: a voter is lost
    interval: 1m
    input_series:
      - {series: 'up{job="quorate",instance="a"}', values: 1x1600}
      - {series: 'quorate_raft_leader{job="quorate",instance="a"}', values: 1x20}
      - {series: 'quorate_cluster_servers{job="quorate",instance="a"}', values: 3x20}
      - {series: 'quorate_cluster_servers_healthy{job="quorate",instance="a"}', values: 2x20}
      - {series: 'quorate_cluster_voters{job="quorate",instance="a"}', values: 3x20}
      - {series: 'quorate_cluster_failure_tolerance{job="quorate",instance="a"}', values: 0x20}
    promql_expr_test:
      - expr: *firing
        eval_time: 4m
        exp_samples: []
      - expr: *firing
        eval_time: 6m
        exp_samples:
          - {labels: '{alertname="QuorateServerUnreachable"}', value: 1}
          - {labels: '{alertname="QuorateQuorumAtRisk"}', value: 1}
  - name: a link between two running nodes has failed
    interval: 1m
    input_series:
      - {series: 'up{job="quorate",instance="a"}', values: 1x1600}
      - {series: 'quorate_raft_leader{job="quorate",instance="a"}', values: 1x20}
      - {series: 'quorate_cluster_link_failed{job="quorate",instance="a",node="b",peer="c"}', values: 1x20}
      - {series: 'quorate_cluster_link_failed{job="quorate",instance="b",node="b",peer="c"}', values: 1x20}
    promql_expr_test:
      - expr: *firing
        eval_time: 4m
        exp_samples: []
      - expr: *firing
        eval_time: 6m
        exp_samples:
          - {labels: '{alertname="QuorateLinkFailed"}', value: 1}
  - name: a single node has no quorum to lose
    interval: 1m
    input_series:
      - {series: 'up{job="quorate",instance="a"}', values: 1x1600}
      - {series: 'quorate_raft_leader{job="quorate",instance="a"}', values: 1x20}
      - {series: 'quorate_cluster_voters{job="quorate",instance="a"}', values: 1x20}
      - {series: 'quorate_cluster_failure_tolerance{job="quorate",instance="a"}', values: 0x20}
    promql_expr_test:
      - expr: *firing
        eval_time: 10m
        exp_samples: []
  - name: what a partitioned node sees is not the cluster's state
    interval: 1m
    input_series:
      - {series: 'up{job="quorate",instance="a"}', values: 1x1600}
      - {series: 'quorate_raft_leader{job="quorate",instance="a"}', values: 1x20}
      - {series: 'quorate_raft_leader{job="quorate",instance="b"}', values: 0x20}
      - {series: 'quorate_raft_has_leader{job="quorate",instance="b"}', values: 0x20}
      - {series: 'quorate_cluster_voters{job="quorate",instance="b"}', values: 5x20}
      - {series: 'quorate_cluster_failure_tolerance{job="quorate",instance="b"}', values: -2+0x20}
    promql_expr_test:
      - expr: *firing
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="QuorateNodeCutOff"}', value: 1}
  - name: the quorum is lost
    interval: 1m
    input_series:
      - {series: 'up{job="quorate",instance="a"}', values: 1x1600}
      - {series: 'quorate_raft_leader{job="quorate",instance="a"}', values: 0x20}
      - {series: 'quorate_raft_has_leader{job="quorate",instance="a"}', values: 0x20}
    promql_expr_test:
      - expr: *firing
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="QuorateNoLeader"}', value: 1}
  - name: providers fail
    interval: 1m
    input_series:
      - {series: 'up{job="quorate",instance="a"}', values: 1x1600}
      - {series: 'quorate_requests_total{job="quorate",instance="a"}', values: 0+100x20}
      - {series: 'quorate_responses_5xx_total{job="quorate",instance="a"}', values: 0+10x20}
      - {series: 'quorate_breakers_open{job="quorate",instance="a"}', values: 1x20}
    promql_expr_test:
      - expr: *firing
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="QuorateErrors"}', value: 1}
          - {labels: '{alertname="QuorateProviderDown"}', value: 1}
  - name: a provider has an incident without an open breaker, and recovers
    interval: 1m
    input_series:
      - {series: 'up{job="quorate",instance="a"}', values: 1x1600}
      - {series: 'quorate_breakers_open{job="quorate",instance="a"}', values: 0x20}
      - {series: 'quorate_incidents_open{job="quorate",instance="a"}', values: 0 1x5 0x10}
    promql_expr_test:
      - expr: *firing
        eval_time: 2m
        exp_samples: []
      - expr: *firing
        eval_time: 4m
        exp_samples:
          - {labels: '{alertname="QuorateProviderIncident"}', value: 1}
      - expr: *firing
        eval_time: 8m
        exp_samples: []
  - name: the gateway is slow
    interval: 1m
    input_series:
      - {series: 'up{job="quorate",instance="a"}', values: 1x1600}
      - {series: 'quorate_overhead_seconds_bucket{job="quorate",instance="a",le="0.1"}', values: 0x20}
      - {series: 'quorate_overhead_seconds_bucket{job="quorate",instance="a",le="1"}', values: 0+10x20}
      - {series: 'quorate_overhead_seconds_bucket{job="quorate",instance="a",le="+Inf"}', values: 0+10x20}
    promql_expr_test:
      - expr: *firing
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="QuorateSlow"}', value: 1}
  - name: a disk fills up
    interval: 1m
    input_series:
      - {series: 'up{job="quorate",instance="a"}', values: 1x1600}
      - {series: 'quorate_disk_free_bytes{job="quorate",instance="a"}', values: 1000-5x190}
      - {series: 'quorate_disk_low{job="quorate",instance="a"}', values: 0x179 1x10}
    promql_expr_test:
      - expr: *firing
        eval_time: 2h
        exp_samples:
          - {labels: '{alertname="QuorateDiskFilling"}', value: 1}
      - expr: *firing
        eval_time: 3h
        exp_samples:
          - {labels: '{alertname="QuorateDiskFilling"}', value: 1}
          - {labels: '{alertname="QuorateDiskLow"}', value: 1}
  - name: a clock is briefly ahead, and later stays behind
    interval: 1m
    input_series:
      - {series: 'up{job="quorate",instance="a"}', values: 1x1600}
      - {series: 'quorate_clock_skew_seconds{job="quorate",instance="a"}', values: 900 900 2x8 -45x20}
    promql_expr_test:
      - expr: *firing
        eval_time: 10m
        exp_samples: []
      - expr: *firing
        eval_time: 18m
        exp_samples:
          - {labels: '{alertname="QuorateClockSkew"}', value: 1}
  - name: a disk is damaged, and later repaired
    interval: 1m
    input_series:
      - {series: 'up{job="quorate",instance="a"}', values: 1x1600}
      - {series: 'quorate_records_store_off{job="quorate",instance="a"}', values: 0x9 1x20 0x100}
      - {series: 'quorate_records_damaged_total{job="quorate",instance="a"}', values: 0x9 1x120}
      - {series: 'quorate_records_lost{job="quorate",instance="a"}', values: 0x9 50x120}
      - {series: 'quorate_authored_incomplete{job="quorate",instance="a"}', values: 0x9 1x20 0x100}
      - {series: 'quorate_authored_lost{job="quorate",instance="a"}', values: 0x9 1x20 0x100}
      - {series: 'quorate_authored_refusing{job="quorate",instance="a"}', values: 0x9 1x20 0x100}
    promql_expr_test:
      - expr: *firing
        eval_time: 25m
        exp_samples:
          - {labels: '{alertname="QuorateRecordStoreOff"}', value: 1}
          - {labels: '{alertname="QuorateRecordStoreDamaged"}', value: 1}
          - {labels: '{alertname="QuorateRecordsLost"}', value: 1}
          - {labels: '{alertname="QuorateDatasetsIncomplete"}', value: 1}
          - {labels: '{alertname="QuorateDatasetsLost"}', value: 1}
          - {labels: '{alertname="QuorateDatasetsRefused"}', value: 1}
      - expr: *firing
        eval_time: 2h
        exp_samples: []
  - name: one disk stalls for a minute, one is slow, and one is fast
    interval: 1m
    input_series:
      - {series: 'up{job="quorate",instance="a"}', values: 1x1600}
      - {series: 'quorate_disk_stalled{job="quorate",instance="a"}', values: 0 0 1 0x30}
      - {series: 'quorate_thread_latency_seconds_sum{job="quorate",instance="b",thread="storage"}', values: 0+60x30}
      - {series: 'quorate_thread_latency_seconds_count{job="quorate",instance="b",thread="storage"}', values: 0+30x30}
      - {series: 'quorate_thread_latency_seconds_sum{job="quorate",instance="c",thread="storage"}', values: 0+50x30}
      - {series: 'quorate_thread_latency_seconds_count{job="quorate",instance="c",thread="storage"}', values: 0+9000x30}
    promql_expr_test:
      - expr: *firing
        eval_time: 3m
        exp_samples:
          - {labels: '{alertname="QuorateDiskStalled"}', value: 1}
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="QuorateDiskSlow"}', value: 1}
  - name: a certificate expires in ten days
    interval: 1m
    input_series:
      - {series: 'up{job="quorate",instance="a"}', values: 1x1600}
      - {series: 'quorate_tls_certificate_expiry_seconds{job="quorate",instance="a"}', values: 0x200}
      - {series: 'quorate_peer_ca_expiry_seconds{job="quorate",instance="a"}', values: 864000x200}
    promql_expr_test:
      - expr: *firing
        eval_time: 2h
        exp_samples:
          - {labels: '{alertname="QuorateCertificateExpiring"}', value: 1}
  - name: a certificate expires tomorrow, and its replacement is broken
    interval: 1m
    input_series:
      - {series: 'up{job="quorate",instance="a"}', values: 1x1600}
      - {series: 'quorate_tls_certificate_expiry_seconds{job="quorate",instance="a"}', values: 86400x20}
      - {series: 'quorate_certificate_reload_failing{job="quorate",instance="a"}', values: 1x20}
    promql_expr_test:
      - expr: *firing
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="QuorateCertificateExpiresSoon"}', value: 1}
          - {labels: '{alertname="QuorateCertificateReloadFailing"}', value: 1}
  - name: Vault is down
    interval: 1m
    input_series:
      - {series: 'up{job="quorate",instance="a"}', values: 1x1600}
      - {series: 'quorate_vault_failing{job="quorate",instance="a"}', values: 2x20}
    promql_expr_test:
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="QuorateVaultFailing"}', value: 1}
  - name: a hard budget runs low, and a soft one does not matter
    interval: 1m
    input_series:
      - {series: 'up{job="quorate",instance="a"}', values: 1x1600}
      - {series: 'quorate_budget_limit{job="quorate",instance="a",budget="hard",mode="hard"}', values: 100x20}
      - {series: 'quorate_budget_remaining{job="quorate",instance="a",budget="hard",mode="hard"}', values: 9x20}
      - {series: 'quorate_budget_limit{job="quorate",instance="a",budget="soft",mode="soft"}', values: 100x20}
      - {series: 'quorate_budget_remaining{job="quorate",instance="a",budget="soft",mode="soft"}', values: 9x20}
    promql_expr_test:
      - expr: *firing
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="QuorateBudgetLow"}', value: 1}
  - name: a lost node withholds money for long
    interval: 1m
    input_series:
      - {series: 'up{job="quorate",instance="a"}', values: 1x1600}
      - {series: 'quorate_raft_leader{job="quorate",instance="a"}', values: 1x30}
      - {series: 'quorate_cluster_nodes_presumed{job="quorate",instance="a"}', values: 1x30}
    promql_expr_test:
      - expr: *firing
        eval_time: 10m
        exp_samples: []
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="QuorateMoneyWithheld"}', value: 1}
  - name: records are not stored
    interval: 1m
    input_series:
      - {series: 'up{job="quorate",instance="a"}', values: 1x1600}
      - {series: 'quorate_records_dropped_total{job="quorate",instance="a"}', values: 0+1x40}
      - {series: 'quorate_records_uncopied_total{job="quorate",instance="a"}', values: 0+1x40}
      - {series: 'quorate_records_under_replicated{job="quorate",instance="a"}', values: 5x40}
    promql_expr_test:
      - expr: *firing
        eval_time: 35m
        exp_samples:
          - {labels: '{alertname="QuorateRecordsDropped"}', value: 1}
          - {labels: '{alertname="QuorateRecordsUncopied"}', value: 1}
          - {labels: '{alertname="QuorateRecordsUnderReplicated"}', value: 1}
  - name: the KMS, a receiver of the audit log and admin tokens are refused
    interval: 1m
    input_series:
      - {series: 'up{job="quorate",instance="a"}', values: 1x30}
      - {series: 'quorate_master_key_kms_failing{job="quorate",instance="a"}', values: 1x30}
      - {series: 'quorate_audit_lag_seconds{job="quorate",instance="a"}', values: 0+60x30}
      - {series: 'quorate_audit_lost{job="quorate",instance="a"}', values: 0x10 1x20}
      - {series: 'quorate_admin_auth_refused_total{job="quorate",instance="a"}', values: 0+15x30}
    promql_expr_test:
      - expr: *firing
        eval_time: 3m
        exp_samples: []
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="QuorateAdminTokensRefused"}', value: 1}
          - {labels: '{alertname="QuorateAuditEntriesLost"}', value: 1}
          - {labels: '{alertname="QuorateAuditLagging"}', value: 1}
          - {labels: '{alertname="QuorateKmsFailing"}', value: 1}
  - name: backups never succeed
    interval: 1m
    input_series:
      - {series: 'up{job="quorate",instance="a"}', values: 1x1600}
      - {series: 'quorate_backup_overdue{job="quorate",instance="a"}', values: 1x1600}
      - {series: 'quorate_backup_last_success_seconds{job="quorate",instance="a"}', values: 0x1600}
    promql_expr_test:
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="QuorateBackupFailing"}', value: 1}
      - expr: *firing
        eval_time: 25h
        exp_samples:
          - {labels: '{alertname="QuorateBackupFailing"}', value: 1}
          - {labels: '{alertname="QuorateNoBackup"}', value: 1}
  - name: a node stays unready for longer than a drain
    interval: 1m
    input_series:
      - {series: 'up{job="quorate",instance="a"}', values: 1x30}
      - {series: 'quorate_ready{job="quorate",instance="a"}', values: 1 0x29}
    promql_expr_test:
      - expr: *firing
        eval_time: 12m
        exp_samples: []
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="QuorateNodeNotReady"}', value: 1}
  - name: a disk hangs
    interval: 1m
    input_series:
      - {series: 'up{job="quorate",instance="a"}', values: 1x20}
      - {series: 'quorate_thread_stall_seconds{job="quorate",instance="a",thread="records"}', values: 0 2 2 30+60x10}
    promql_expr_test:
      - expr: *firing
        eval_time: 2m
        exp_samples: []
      - expr: *firing
        eval_time: 4m
        exp_samples:
          - {labels: '{alertname="QuorateThreadStalled"}', value: 1}
  - name: the helpers' supervisor dies
    interval: 1m
    input_series:
      - {series: 'up{job="quorate",instance="a"}', values: 1x20}
      - {series: 'quorate_helper_supervisor_up{job="quorate",instance="a"}', values: 1 1 0x10}
    promql_expr_test:
      - expr: *firing
        eval_time: 4m
        exp_samples: []
      - expr: *firing
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="QuorateHelperSupervisorDown"}', value: 1}
  - name: an OIDC issuer has no HTTPS
    interval: 1m
    input_series:
      - {series: 'up{job="quorate",instance="a"}', values: 1x20}
      - {series: 'quorate_oidc_insecure_issuers{job="quorate",instance="a"}', values: 0 0 1x10}
    promql_expr_test:
      - expr: *firing
        eval_time: 1m
        exp_samples: []
      - expr: *firing
        eval_time: 3m
        exp_samples:
          - {labels: '{alertname="QuorateInsecureIssuer"}', value: 1}
  - name: accounts approach their part of the memory budget
    interval: 1m
    input_series:
      - {series: 'up{job="quorate",instance="a"}', values: 1x1600}
      - {series: 'quorate_account_memory_limit_bytes{job="quorate",instance="a"}', values: 100x20}
      - {series: 'quorate_account_memory_used_bytes{job="quorate",instance="a"}', values: 69x9 71x10}
    promql_expr_test:
      - expr: *firing
        eval_time: 9m
        exp_samples: []
      - expr: *firing
        eval_time: 16m
        exp_samples:
          - {labels: '{alertname="QuorateAccountMemoryLow"}', value: 1}
  - name: a healthy cluster with another namespace hides neither a lost leader nor a dead cluster
    interval: 1m
    input_series:
      - {series: 'up{job="quorate",namespace="staging",instance="a"}', values: 1x30}
      - {series: 'quorate_raft_leader{job="quorate",namespace="staging",instance="a"}', values: 1x30}
      - {series: 'quorate_raft_has_leader{job="quorate",namespace="staging",instance="a"}', values: 1x30}
      - {series: 'up{job="quorate",namespace="prod",instance="a"}', values: 1x9 0x20}
      - {series: 'quorate_raft_leader{job="quorate",namespace="prod",instance="a"}', values: 0x9 stale}
      - {series: 'quorate_raft_has_leader{job="quorate",namespace="prod",instance="a"}', values: 0x9 stale}
    promql_expr_test:
      - expr: &named count by (alertname, namespace, cluster, gateway_cluster) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="QuorateNoLeader",namespace="prod"}', value: 1}
      - expr: *named
        eval_time: 12m
        exp_samples:
          - {labels: '{alertname="QuorateDown",namespace="prod"}', value: 1}
  - name: a healthy cluster with another cluster hides neither a lost leader nor a dead cluster
    interval: 1m
    input_series:
      - {series: 'up{job="quorate",cluster="staging",instance="a"}', values: 1x30}
      - {series: 'quorate_raft_leader{job="quorate",cluster="staging",instance="a"}', values: 1x30}
      - {series: 'quorate_raft_has_leader{job="quorate",cluster="staging",instance="a"}', values: 1x30}
      - {series: 'up{job="quorate",cluster="prod",instance="a"}', values: 1x9 0x20}
      - {series: 'quorate_raft_leader{job="quorate",cluster="prod",instance="a"}', values: 0x9 stale}
      - {series: 'quorate_raft_has_leader{job="quorate",cluster="prod",instance="a"}', values: 0x9 stale}
    promql_expr_test:
      - expr: *named
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="QuorateNoLeader",cluster="prod"}', value: 1}
      - expr: *named
        eval_time: 12m
        exp_samples:
          - {labels: '{alertname="QuorateDown",cluster="prod"}', value: 1}
  - name: a healthy cluster with another gateway_cluster hides neither a lost leader nor a dead cluster
    interval: 1m
    input_series:
      - {series: 'up{job="quorate",gateway_cluster="staging",instance="a"}', values: 1x30}
      - {series: 'quorate_raft_leader{job="quorate",gateway_cluster="staging",instance="a"}', values: 1x30}
      - {series: 'quorate_raft_has_leader{job="quorate",gateway_cluster="staging",instance="a"}', values: 1x30}
      - {series: 'up{job="quorate",gateway_cluster="prod",instance="a"}', values: 1x9 0x20}
      - {series: 'quorate_raft_leader{job="quorate",gateway_cluster="prod",instance="a"}', values: 0x9 stale}
      - {series: 'quorate_raft_has_leader{job="quorate",gateway_cluster="prod",instance="a"}', values: 0x9 stale}
    promql_expr_test:
      - expr: *named
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="QuorateNoLeader",gateway_cluster="prod"}', value: 1}
      - expr: *named
        eval_time: 12m
        exp_samples:
          - {labels: '{alertname="QuorateDown",gateway_cluster="prod"}', value: 1}
  - name: one cluster's targets vanish
    interval: 1m
    input_series:
      - {series: 'up{job="quorate",namespace="staging",instance="a"}', values: 1x200}
      - {series: 'up{job="quorate",namespace="prod",instance="a"}', values: 1 1 stale}
    promql_expr_test:
      - expr: *named
        eval_time: 4m
        exp_samples:
          - {labels: '{alertname="QuorateDown",namespace="prod"}', value: 1}
      - expr: *named
        eval_time: 3h
        exp_samples:
          - {labels: '{alertname="QuorateDown",namespace="prod"}', value: 1}
  - name: a cluster gets its label, and its pod is replaced
    interval: 1m
    input_series:
      - {series: 'up{job="quorate",instance="a"}', values: 1 1 stale}
      - {series: 'up{job="quorate",gateway_cluster="prod",instance="a"}', values: _ _ 1x30}
      - {series: 'up{job="quorate",namespace="x",instance="old"}', values: 1 1 stale}
      - {series: 'up{job="quorate",namespace="x",instance="new"}', values: _ _ 1x30}
    promql_expr_test:
      - expr: *named
        eval_time: 20m
        exp_samples: []
  - name: nodes whose leader is in another namespace have a leader
    interval: 1m
    input_series:
      - {series: 'up{job="quorate",instance="a"}', values: 1x200}
      - {series: 'quorate_raft_leader{job="quorate",instance="a"}', values: 0x20}
      - {series: 'quorate_raft_has_leader{job="quorate",instance="a"}', values: 1x20}
    promql_expr_test:
      - expr: *named
        eval_time: 10m
        exp_samples: []
  - name: a long drain fails its health checks, and restarts leave a few records to repair
    interval: 1m
    input_series:
      - {series: 'up{job="quorate",instance="a"}', values: 1x200}
      - {series: 'quorate_ready{job="quorate",instance="a"}', values: 1 0x10 1x30}
      - {series: 'quorate_requests_total{job="quorate",instance="a"}', values: 0+30x40}
      - {series: 'quorate_responses_5xx_total{job="quorate",instance="a"}', values: 0+30x11 330x28}
      - {series: 'quorate_records_uncopied_total{job="quorate",instance="a"}', values: 0+1x20 20x20}
      - {series: 'quorate_records_under_replicated{job="quorate",instance="a"}', values: 0x40}
    promql_expr_test:
      - expr: *named
        eval_time: 10m
        exp_samples: []
      - expr: *named
        eval_time: 14m
        exp_samples: []
      - expr: *named
        eval_time: 20m
        exp_samples: []
  - name: a node crashes again and again, and so do leaders
    interval: 1m
    input_series:
      - {series: 'up{job="quorate",instance="b"}', values: 1x30}
      - {series: 'up{job="quorate",instance="a"}', values: 1 0 1 0 1 0 1 0 1 0 1 0 1 0}
      - {series: 'quorate_raft_term{job="quorate",instance="b"}', values: 1+2x20}
    promql_expr_test:
      - expr: *named
        eval_time: 4m
        exp_samples: []
      - expr: *named
        eval_time: 12m
        exp_samples:
          - {labels: '{alertname="QuorateNodeRestarting"}', value: 1}
          - {labels: '{alertname="QuorateLeaderUnstable"}', value: 1}
  - name: no node is ready
    interval: 1m
    input_series:
      - {series: 'up{job="quorate",instance="a"}', values: 1x200}
      - {series: 'quorate_ready{job="quorate",instance="a"}', values: 0x10}
      - {series: 'quorate_ready{job="quorate",instance="b"}', values: 0x10}
    promql_expr_test:
      - expr: *named
        eval_time: 3m
        exp_samples:
          - {labels: '{alertname="QuorateNoNodeReady"}', value: 1}
  - name: calls fail for a minute, and later for good, under overload
    interval: 1m
    input_series:
      - {series: 'up{job="quorate",instance="a"}', values: 1x200}
      - {series: 'quorate_calls_total{job="quorate",instance="a"}', values: 0+100x40}
      - {series: 'quorate_calls_failed_total{job="quorate",instance="a"}', values: 0 0 100x17 100+50x20}
      - {series: 'quorate_overload_refused_total{job="quorate",instance="a"}', values: 0 0 100x17 100+50x20}
    promql_expr_test:
      - expr: *named
        eval_time: 5m
        exp_samples: []
      - expr: *named
        eval_time: 6m
        exp_samples: []
      - expr: *named
        eval_time: 25m
        exp_samples:
          - {labels: '{alertname="QuorateCallsFailing"}', value: 1}
      - expr: *named
        eval_time: 28m
        exp_samples:
          - {labels: '{alertname="QuorateCallsFailing"}', value: 1}
          - {labels: '{alertname="QuorateOverloaded"}', value: 1}
  - name: responses are cut off, and others only repeated
    interval: 1m
    input_series:
      - {series: 'up{job="quorate",instance="a"}', values: 1x200}
      - {series: 'quorate_protected_requests_total{job="quorate",instance="a",team="t",action="cut_off"}', values: 0x20 0+1x20}
      - {series: 'quorate_protected_requests_total{job="quorate",instance="a",team="t",action="repeated"}', values: 0+1x40}
    promql_expr_test:
      - expr: *named
        eval_time: 20m
        exp_samples: []
      - expr: *named
        eval_time: 40m
        exp_samples:
          - {labels: '{alertname="QuorateResponsesCutOff"}', value: 1}
  - name: a credential is missing, and credit is suspended after a restore
    interval: 1m
    input_series:
      - {series: 'up{job="quorate",instance="a"}', values: 1x200}
      - {series: 'quorate_credentials_unusable{job="quorate",instance="a"}', values: 1x10}
      - {series: 'quorate_credit_suspended{job="quorate",instance="a"}', values: 1x10}
    promql_expr_test:
      - expr: *named
        eval_time: 6m
        exp_samples:
          - {labels: '{alertname="QuorateCredentialUnusable"}', value: 1}
          - {labels: '{alertname="QuorateCreditSuspended"}', value: 1}
  - name: ClickHouse restarts, and later stays down until records are lost
    interval: 1m
    input_series:
      - {series: 'up{job="quorate",instance="a"}', values: 1x200}
      - {series: 'quorate_clickhouse_down{job="quorate",instance="a"}', values: 0 1 1 0x6 1x60}
      - {series: 'quorate_clickhouse_backlog_seconds_left{job="quorate",instance="a"}', values: -1+0x9 9000x19 600x9 0x30}
      - {series: 'quorate_clickhouse_dropped_total{job="quorate",instance="a"}', values: 0x39 0+5x30}
      - {series: 'quorate_clickhouse_lacking{job="quorate",instance="a"}', values: 0x39 1x30}
      - {series: 'quorate_clickhouse_deleting_seconds{job="quorate",instance="a"}', values: 0x39 0+60x30}
    promql_expr_test:
      - expr: *named
        eval_time: 9m
        exp_samples: []
      - expr: *named
        eval_time: 25m
        exp_samples:
          - {labels: '{alertname="QuorateArchiveDown"}', value: 1}
      - expr: *named
        eval_time: 35m
        exp_samples:
          - {labels: '{alertname="QuorateArchiveDown"}', value: 1}
          - {labels: '{alertname="QuorateArchiveBacklog"}', value: 1}
      - expr: *named
        eval_time: 60m
        exp_samples:
          - {labels: '{alertname="QuorateArchiveDown"}', value: 1}
          - {labels: '{alertname="QuorateArchiveBacklog"}', value: 1}
          - {labels: '{alertname="QuorateArchiveRecordsLost"}', value: 1}
          - {labels: '{alertname="QuorateArchiveIncomplete"}', value: 1}
          - {labels: '{alertname="QuorateErasureStuck"}', value: 1}
  - name: a new node has lost records before its first scrape
    interval: 1m
    input_series:
      - {series: 'up{job="quorate",instance="a"}', values: 1x200}
      - {series: 'quorate_records_dropped_total{job="quorate",instance="b"}', values: _x5 3x30}
      - {series: 'quorate_clickhouse_dropped_total{job="quorate",instance="b"}', values: _x5 3x30}
    promql_expr_test:
      - expr: *named
        eval_time: 6m
        exp_samples:
          - {labels: '{alertname="QuorateRecordsDropped"}', value: 1}
          - {labels: '{alertname="QuorateArchiveRecordsLost"}', value: 1}
      - expr: *named
        eval_time: 20m
        exp_samples: []
