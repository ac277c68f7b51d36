q_library(node_job
  SOURCES attempt_job.c batch.c bill.c poller.c
  LINKS base base_spec base_net base_http raft_core node_upstream node_dialect node_provider node_cred node_gov
        node_req node_attempt)
