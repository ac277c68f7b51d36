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
  LINKS base base_net base_http node_serve node_upstream node_dialect node_translate node_habit node_provider
        node_gov node_route node_obs node_records node_find node_told node_cache node_guard node_flight node_prompt node_req
        node_job node_realtime)
