q_library(node_replay
  SOURCES accounts.c calls.c decide.c price.c reader.c replay.c report.c tally.c unjudged.c
    unreplayed.c waiting.c
    compare.c history.c inputs.c reserve.c specimen.c target.c
  LINKS node_admission node_prices node_translate
    base base_spec raft_core node_bound node_dialect node_gov node_pricing node_query node_routing)
