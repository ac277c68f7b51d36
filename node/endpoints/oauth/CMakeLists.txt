file(GLOB sources CONFIGURE_DEPENDS *.c)
q_library(node_oauth SOURCES ${sources}
  LINKS base base_net base_http node_http_server node_auth node_credentials node_gov node_request node_formats)
