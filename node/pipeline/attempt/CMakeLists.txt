q_library(node_attempt
  SOURCES attempt.c bound.c clamp.c credential.c document.c failover.c fees.c sizing.c sizing_prompt.c meter.c price.c rate_limit.c reasoning.c refusal.c relay.c relay_error.c relay_parse.c
          relay_work.c reservation.c settle.c translation.c upstream.c upstream_drill.c upstream_error.c upstream_health.c
          upstream_platform.c memory.c
          fitting.c gate.c upstream_wait.c
  LINKS base base_spec base_net base_http node_http_server node_http_client node_bound node_dialect node_translate node_provider
        node_credentials node_gov node_routing node_recent node_request node_call)
