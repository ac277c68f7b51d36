q_library(raft_policy
  SOURCES health_policy.c incident_policy.c
          permit_allot.c permit_expiry.c permit_policy.c permit_teams.c
          permit_round.c permit_split.c
          policy.c
          policy_calendar.c
          policy_child.c
          policy_credit.c
          policy_decide.c
          policy_node.c
          policy_pool.c
          policy_schedule.c
          policy_ticket.c
  LINKS base raft_state)
