q_library(node_alerts
  SOURCES alerts.c audience.c expiry.c on_budget.c rule.c usual.c verdict.c
  LINKS base base_net raft_core node_query node_webhooks)
