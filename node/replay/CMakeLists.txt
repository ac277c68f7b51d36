q_library(node_replay
  SOURCES accounts.c calls.c decide.c price.c reader.c replay.c report.c tally.c unjudged.c
    unreplayed.c waiting.c
  LINKS base base_spec raft_core node_bound node_dialect node_gov node_pricing node_query node_routing)
