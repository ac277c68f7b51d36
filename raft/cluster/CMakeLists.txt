q_library(raft_cluster
  SOURCES announce.c
          call.c
          consensus.c
          consensus_ops.c
          consensus_status.c
          failover.c
          health_leader.c
          inbox.c
          install.c
          join.c
          leader.c
          mail.c
          members.c
          permit_leader.c
          read.c
          revive.c
          serve.c
          spread.c
          submit.c
          take.c
          transfer.c
  LINKS base base_net storage raft_table raft_state raft_engine raft_link raft_policy)
