q_library(node_replication SOURCES replication.c LINKS base base_spec base_net raft_core node_store)
