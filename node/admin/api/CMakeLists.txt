q_library(node_admin
  SOURCES
    access.c
    adjust.c
    admin_set.c
    ../advice/advice.c ../advice/advice_clamp.c ../advice/advice_pattern.c ../advice/advice_scope.c
    ../advice/advice_provisioning.c
    ../advice/advice_alert.c ../advice/advice_brake.c ../advice/advice_target.c
    ../advice/advice_omitted.c ../advice/advice_prepaid.c ../advice/advice_reasoning.c
    ../advice/advice_address.c ../advice/advice_grants.c ../advice/advice_honors.c ../advice/advice_labels.c
    ../advice/advice_shares.c ../advice/advice_spelling.c ../advice/advice_spending.c
    ../advice/advice_stop.c ../advice/advice_tools.c
    ../advice/advice_recommended.c
    annotations.c
    api.c
    audit.c
    auth.c
    backups.c
    batches.c
    budgets.c budgets_own.c
    cluster.c
    cluster_time.c
    coverage.c
          credit_read.c
          credit_write.c
    dataset_files.c
    datasets.c
    declare.c
    dispatch.c
    drill.c
    events.c
    experiment_report.c
    experiment_traces.c
    experiments.c
    forward.c
    forward_wire.c
    guards.c
    health.c
    key_limits.c limit_check.c
    keys.c
    limits.c
    listing.c
    login.c
    mcp.c
    members.c
    months.c
    overdrafts.c ../advice/advice_overdraft.c
    page.c
          people.c
    playground.c
    transcribe.c
    price_changes.c
    prices.c
    presumed.c
    preview.c
    providers.c
    quotas.c
    queries.c relief.c requests.c erase.c media.c
    resources.c
    replays.c
    rotation.c
    routes.c
          route_report.c
    scim.c
    second_key.c
    self.c
    self_approval.c
    statements.c
    subtree.c
    tokens.c
    ui.c
    upgrade.c
    usage.c
    usage_forecast.c
    usage_parse.c
    usage_sum.c
    usage_write.c
    webhooks.c
  LINKS node_admin_input node_describe ui base base_net base_http storage raft_core node_http_server node_fields node_gov node_provider node_alerts node_usage node_statements node_scim node_self node_webhooks node_mcp node_backup node_secrets node_auth node_recent node_guardrails node_review node_store node_formats node_model node_parts node_query node_annotations node_evals node_resources node_prompts node_routing node_prices node_replay)
