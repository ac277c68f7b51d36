# A new endpoint needs only its file and a row in ../endpoints.def.
file(GLOB sources CONFIGURE_DEPENDS *.c)
q_library(node_files
  SOURCES ${sources}
  LINKS base base_spec base_net base_http node_http_server node_gov node_guardrails node_routing node_request node_call
        node_attempt node_filters node_jobs node_llm)
