q_library(node_attempt
  SOURCES
    added_limit.c
    affinity.c
    attempt.c
    betas.c
    bound.c
    bound_tools.c
    cache_facts.c part_facts.c
    closing.c
    cost.c
    cost_model.c
    credential.c
    delivery.c
    document.c
    earlier_turn.c
    error_screen.c
    estimate.c
    failover.c
    fees.c
    first_lease.c
    fitting.c
    fixed_charge.c
    gate.c
    headline.c
    hide_cost_text.c
    late_outcome.c
          margin.c
    issuer.c
    memory.c
    off_peak.c
    output_limit.c
    meter.c
    parameters.c
    prompt_cache.c
    rate_bound.c rate_limit.c
    rating.c
    reasoning.c
    refusal.c rejection.c rejection_event.c best_error.c probe.c probe_request.c
    relay.c
    relay_error.c
    relay_parse.c
    relay_borrow.c
    repair.c
    reservation.c response_id.c
    retry.c
    settle.c
    silence_probe.c
          sizing.c
    sizing_prompt.c
    target_cure.c
    translation.c
    upstream.c
    upstream_drill.c
    upstream_error.c
    upstream_health.c
    upstream_platform.c
    upstream_progress.c
          upstream_wait.c
    worst.c
  LINKS base base_spec base_net base_http node_http_server node_http_client node_admission node_bound node_dialect node_fields node_translate node_provider
        node_credentials node_gov node_guardrails node_pricing node_prompts node_routing node_recent node_request node_call)
