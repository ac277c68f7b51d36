add_subdirectory(litellm)
add_subdirectory(prices)

# Everything but main.c, so that the tests can link it.
q_library(client
    SOURCES args.c cli.c cmd_adjust.c cmd_apply.c cmd_audit.c cmd_budget.c cmd_change.c cmd_cluster.c cmd_diff.c cmd_events.c cmd_explain.c
            cmd_get.c cmd_health.c cmd_key.c cmd_limit.c cmd_member.c cmd_prices.c cmd_requests.c cmd_team.c cmd_token.c cmd_top.c cmd_usage.c command.c complete.c
            explain.c file.c help.c http.c manual.c output.c schema.c suggest.c table.c
    LINKS base base_spec client_litellm client_prices q::curl)
target_sources(client PRIVATE cmd_route.c cmd_experiment.c
  import/cmd_helicone.c import/cmd_import.c import/cmd_langfuse.c import/import.c)

q_executable(quoratectl SOURCES main.c LINKS client)
target_sources(client PRIVATE cmd_provider.c)
