q_library(node_misses
  SOURCES cause.c fingerprint.c history.c judge.c misses.c turn.c
  LINKS base base_net raft_core node_dialect node_store node_parts)
