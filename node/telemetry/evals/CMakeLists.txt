q_library(node_evals
  SOURCES eval.c eval_call.c eval_experiment.c eval_live.c eval_resume.c rule.c sample.c
  LINKS base base_spec base_net base_http raft_core node_http_server node_store node_dialect node_formats node_authored node_query node_pcre node_schema)
