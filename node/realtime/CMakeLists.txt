q_library(node_realtime
  SOURCES realtime.c voice.c
  LINKS base base_net base_http node_serve node_upstream node_dialect node_provider node_req node_attempt)
