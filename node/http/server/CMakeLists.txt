q_library(node_http_server
  SOURCES admission.c client_ip.c cors.c exchange.c h1_session.c h2_guard.c h2_session.c session.c session_memory.c throttle.c trim.c ws_gauge.c ws_session.c
  LINKS base base_net base_http q::nghttp2 q::wslay)
target_sources(node_http_server PRIVATE subrequest.c transcript.c)
