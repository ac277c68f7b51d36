q_library(node_notify
  SOURCES event.c hooks.c
  LINKS base base_net base_http raft_core node_upstream)
