q_library(node_singleflight SOURCES claims.c singleflight.c serve.c unread.c unread_wait.c
  LINKS base base_net base_http node_cache node_http_server node_http_client node_gov)
