q_library(node_call
  SOURCES broken.c call.c decompress.c hint.c keepalive.c note.c output.c queue.c restricted.c route.c skipped.c translation_job.c
  LINKS base base_spec base_net base_http node_http_server node_admission node_bound node_dialect node_fields node_gov node_prompts node_routing node_translate node_request)
