# Steps of the pipeline: each needs the other.
q_library(node_observability
  SOURCES
    attempt_listen.c
    data.c
    helicone.c
    langfuse.c
    langfuse_data.c
    langfuse_prompt.c
    name.c
    phoenix.c
    phoenix_data.c
    phoenix_prompt.c
    phoenix_runs.c
    portkey.c
    prompt.c
    req_grpc.c
    req_keep.c
    req_row.c
    req_spans.c
    req_told.c
    traceloop.c
  LINKS base base_spec base_http node_store node_formats node_query node_merge node_change node_request)
