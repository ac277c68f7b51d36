q_library(node_change SOURCES change.c prompts.c LINKS base base_spec base_net raft_core node_query node_gov)
