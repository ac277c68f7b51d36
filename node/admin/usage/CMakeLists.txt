q_library(node_usage
  SOURCES focus.c period.c usage_csv.c usage_found.c usage_order.c
  LINKS base base_net raft_core)
