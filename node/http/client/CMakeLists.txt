q_library(node_http_client
  SOURCES conn.c conn_h1.c conn_h2.c fetch.c fetch_memory.c h2_call.c h2_client.c pool.c post.c proxy.c websocket.c whole.c
  LINKS base base_net base_http q::nghttp2 q::wslay)
