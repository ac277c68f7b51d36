q_library(node_describe SOURCES budget_metrics.c forms.c link_metrics.c openapi.c LINKS base base_spec raft_core node_admin_input)
