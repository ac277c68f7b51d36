q_library(node_self
  SOURCES caller.c entitlements.c personal_key.c scope.c
  LINKS base base_spec raft_core node_gov_view node_model)
