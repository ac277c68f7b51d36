q_library(node_gov_health
  SOURCES distance.c
          health.c
          health_manager.c
          placement.c
          placement_sender.c
          silence.c
          trouble.c
  LINKS base base_net raft_core)
