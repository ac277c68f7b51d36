q_library(node_gov_health
  SOURCES blame.c
          distance.c
          health.c
          health_manager.c
          hints.c
          hints_sender.c
          machine.c
          placement.c
          placement_sender.c
          share.c
          usual.c
          usual_share.c
          watch.c
  LINKS base base_net raft_core)
