q_library(node_request
  SOURCES agent.c agent_error.c attribution.c auth.c auth_jwt.c auth_login.c body.c body_memory.c borrow.c customer.c each.c
          egress.c endpoint.c exported.c filter.c budget_cure.c covered.c held_row.c
          key_cure.c last_prompt.c naming.c
          limit_headers.c log.c miss_watch.c offload.c origin.c pure_job.c readiness.c record_policy.c signed_url.c req.c response.c
          validity.c validity_watch.c wait.c worker.c
  LINKS base base_net base_http node_http_server node_http_client node_dialect node_gov node_auth node_guardrails
        node_admission node_recent node_store node_authored node_misses)
