add_subdirectory(connect)
add_subdirectory(litellm)
add_subdirectory(reconcile)
add_subdirectory(update)

# Everything but main/main.c, so that the tests can link it.
q_library(client
    SOURCES args.c cli.c explain.c file.c http.c local.c output.c owned.c prune.c suggest.c table.c terminal.c
            cmd/cmd_adjust.c cmd/cmd_apply.c cmd/missing_settings.c cmd/cmd_audit.c cmd/cmd_budget.c cmd/cmd_change.c
            cmd/cmd_credit.c cmd/cmd_credit_import.c
            cmd/cmd_cluster.c cmd/cmd_dataset.c cmd/cmd_diff.c cmd/cmd_events.c cmd/cmd_forecast.c cmd/cmd_experiment.c cmd/cmd_explain.c
            cmd/cmd_coverage.c cmd/cmd_get.c cmd/cmd_health.c cmd/cmd_key.c cmd/cmd_limit.c cmd/cmd_mcp.c cmd/cmd_member.c cmd/cmd_settle.c cmd/cmd_model.c
            cmd/cmd_cache_misses.c cmd/cmd_parts.c cmd/cmd_prices.c cmd/cmd_provider.c cmd/cmd_provider_discover.c cmd/cmd_query.c cmd/cmd_quota.c cmd/cmd_requests.c cmd/cmd_route.c cmd/route_quality.c cmd/cmd_guardrail.c
            cmd/cmd_master_key.c cmd/cmd_snapshot.c cmd/cmd_time.c cmd/cmd_token.c cmd/cmd_top.c cmd/cmd_upgrade.c cmd/cmd_usage.c
            cmd/cmd_comment.c cmd/titles.c cmd/cmd_connect.c connect/files.c
            cmd/cmd_budget_brief.c cmd/cmd_budget_request.c cmd/cmd_margin.c cmd/cmd_statement.c cmd/cmd_price_changes.c cmd/cmd_login.c login/login.c
            cmd/cmd_run.c cmd/cmd_shim.c login/gateway.c run/agent.c run/aider.c run/bill.c run/claude.c run/codex.c run/config.c
            run/rerun.c
            run/environment.c run/gemini.c run/opencode.c run/plan.c run/process.c run/served.c run/shim.c
            cmd/cmd_models.c cmd/cmd_provider_full.c probe/checks.c probe/request.c
            cmd/cmd_doctor.c cmd/cmd_erase.c doctor/checks.c doctor/checks_coverage.c doctor/checks_node.c doctor/checks_resources.c
            doctor/facts.c doctor/redact.c
            cmd/cmd_reconcile.c reconcile/cost_fetch.c reconcile/findings.c reconcile/focus_files.c reconcile/invoice.c
            reconcile/recorded_fetch.c
            import/cmd_helicone.c import/cmd_import.c import/cmd_langfuse.c import/import.c
            import/langfuse_prompts.c
            main/cmd_help.c main/command.c main/complete.c main/grammar.c main/help.c main/manual.c
            cmd/cmd_edit.c cmd/cmd_set.c cmd/changes.c cmd/draft.c cmd/draft_write.c cmd/editor.c cmd/scope.c cmd/update.c
            preview/conditions.c preview/forecast.c preview/preview.c
            rules/rules.c
    LINKS base base_spec client_litellm client_reconcile client_settings client_update base_prices raft_backup q::curl q::zlib)

q_executable(quoratectl SOURCES main/main.c LINKS client)
