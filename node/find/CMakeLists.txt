q_library(node_find SOURCES find.c look.c LINKS base base_net raft_core node_records)
