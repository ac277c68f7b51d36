q_library(node_endpoints
  SOURCES endpoints.c
  LINKS node_request node_system node_oauth node_llm node_files node_realtime node_mcp_endpoint node_observability)
