q_library(node_eval
  SOURCES eval.c eval_ask.c eval_experiment.c sample.c
  LINKS base base_spec base_net base_http raft_core node_serve node_records node_spans)
