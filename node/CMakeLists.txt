q_executable(quorated
  SOURCES args.c config.c dev.c dev_files.c disk.c export.c main.c people.c recover.c share.c worker.c
  LINKS base base_spec base_net base_http storage raft_core node_http_server node_http_client node_dialect
        node_provider node_cache node_credentials node_recent node_store node_clickhouse node_formats node_gov node_auth node_webhooks node_routing node_request node_admin)
