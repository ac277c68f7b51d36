q_library(node_gov
  SOURCES access_log.c child_call.c child_json.c child_refusal.c confirm.c coverage_report.c credential_report.c gov.c level.c logins.c renew.c share_report.c
  LINKS base base_net storage raft_core node_gov_health node_gov_permit node_gov_quota node_gov_view node_gov_lease)
