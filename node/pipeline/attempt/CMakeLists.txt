# Steps of the pipeline: each needs the other.
q_library(node_attempt
  SOURCES
    attempt.c
    attempt_answer.c
    attempt_bound.c
    attempt_cache.c
    attempt_cost.c
    attempt_count.c
    attempt_drill.c
    attempt_elsewhere.c
    attempt_embed.c
    attempt_error.c
    attempt_form.c
    attempt_health.c
    attempt_limit.c
    attempt_meter.c
    attempt_pass.c
    attempt_plain.c
    attempt_refuse.c
    attempt_send.c
    attempt_similar.c
    attempt_translate.c
  LINKS base base_net base_http node_http_server node_http_client node_dialect node_translate node_compat node_provider
        node_gov node_routing node_recent node_store node_query node_observability node_cache node_guardrails node_singleflight node_prompts node_request
        node_jobs node_realtime)
