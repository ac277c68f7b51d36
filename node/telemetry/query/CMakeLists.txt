q_library(node_query SOURCES find.c look.c LINKS base base_net raft_core node_store)
