q_library(node_usage
  SOURCES focus.c period.c usage_corrections.c usage_csv.c usage_filter.c usage_found.c usage_order.c usage_spans.c
  LINKS base base_net raft_core node_model node_statements)
