# A new endpoint needs only its file and a row in ../endpoints.def.
file(GLOB sources CONFIGURE_DEPENDS *.c)
q_library(node_system SOURCES ${sources} LINKS base base_net base_http node_http_server node_gov node_mcp node_singleflight node_request
                                              node_parts node_query node_litellm node_formats)
