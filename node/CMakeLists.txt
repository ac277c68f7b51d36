q_executable(quorated
  SOURCES args.c config.c dev.c dev_files.c disk.c export.c main.c people.c recover.c share.c worker.c
  LINKS base base_spec base_net base_http storage raft_core node_serve node_upstream node_dialect
        node_provider node_cache node_cred node_obs node_records node_clickhouse node_spans node_gov node_login node_notify node_route node_req node_api)
