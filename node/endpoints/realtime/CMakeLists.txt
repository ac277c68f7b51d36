q_library(node_realtime
  SOURCES realtime.c voice.c
  LINKS base base_net base_http node_http_server node_http_client node_dialect node_provider node_request node_attempt)
