add_subdirectory(connect)
add_subdirectory(reconcile)
add_subdirectory(update)

# Everything but main/main.c, so that the tests can link it.
q_library(client
    PARTS cmd/billing cmd/edit cmd/records
    SOURCES
        args.c cli.c explain.c file.c http.c local.c output.c owned.c prune.c suggest.c table.c terminal.c
        cmd/cmd_adjust.c cmd/cmd_applies.c cmd/cmd_apply.c cmd/cmd_audit.c cmd/cmd_budget.c cmd/cmd_budget_brief.c
        cmd/cmd_budget_history.c
        cmd/cmd_budget_request.c cmd/cmd_cluster.c cmd/cmd_connect.c cmd/cmd_coverage.c cmd/cmd_diff.c cmd/cmd_doctor.c
        cmd/cmd_events.c cmd/cmd_explain.c cmd/cmd_get.c cmd/cmd_guardrail.c cmd/cmd_health.c cmd/cmd_key.c
        cmd/cmd_limit.c cmd/cmd_login.c cmd/cmd_master_key.c cmd/cmd_mcp.c cmd/cmd_member.c cmd/cmd_model.c
        cmd/cmd_models.c cmd/cmd_provider.c cmd/cmd_provider_discover.c cmd/cmd_provider_full.c cmd/cmd_quota.c
        cmd/cmd_route.c cmd/cmd_run.c cmd/cmd_shim.c cmd/cmd_snapshot.c cmd/cmd_time.c cmd/cmd_token.c cmd/cmd_upgrade.c
        cmd/cmd_usage.c cmd/key_name.c cmd/route_quality.c
        cmd/billing/cmd_credit.c cmd/billing/cmd_credit_import.c cmd/billing/cmd_forecast.c cmd/billing/cmd_margin.c
        cmd/billing/cmd_price_changes.c cmd/billing/cmd_prices.c cmd/billing/cmd_reconcile.c cmd/billing/cmd_settle.c
        cmd/billing/cmd_statement.c
        cmd/edit/budget_alert.c cmd/edit/changes.c cmd/edit/cmd_change.c cmd/edit/cmd_edit.c
        cmd/edit/cmd_set.c cmd/edit/draft.c
        cmd/edit/draft_write.c cmd/edit/editor.c cmd/edit/scope.c cmd/edit/titles.c cmd/edit/update.c
        cmd/edit/budget_facts.c
        cmd/records/cmd_cache_misses.c cmd/records/cmd_comment.c cmd/records/cmd_dataset.c cmd/records/cmd_erase.c
        cmd/records/cmd_experiment.c cmd/records/cmd_parts.c cmd/records/cmd_query.c cmd/records/cmd_requests.c
        cmd/records/cmd_protections.c cmd/records/cmd_top.c
        connect/files.c
        doctor/checks.c doctor/checks_coverage.c doctor/checks_node.c doctor/checks_resources.c doctor/facts.c doctor/unpriced.c
        doctor/redact.c
        import/carry.c import/cmd_helicone.c import/cmd_import.c import/cmd_langfuse.c import/import.c
        import/config_file.c import/differences.c import/langfuse_prompts.c import/merge.c
        login/gateway.c login/login.c
        main/cmd_help.c main/command.c main/complete.c main/grammar.c main/help.c main/manual.c
        preview/conditions.c preview/forecast.c preview/preview.c
        probe/checks.c probe/request.c
        reconcile/cost_fetch.c reconcile/findings.c reconcile/focus_files.c reconcile/invoice.c
        reconcile/lost_bill.c
        reconcile/recorded_fetch.c
        rules/rules.c
        run/agent.c run/aider.c run/bill.c run/claude.c run/codex.c run/config.c run/environment.c run/gemini.c
        run/opencode.c run/plan.c run/process.c run/rerun.c run/served.c run/shim.c
    LINKS base base_spec interop_litellm client_reconcile client_settings client_update base_prices raft_backup q::curl q::zlib)

q_executable(quoratectl SOURCES main/main.c LINKS client)
