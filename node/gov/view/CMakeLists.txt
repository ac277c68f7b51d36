q_library(node_gov_view
  SOURCES catalogue.c
          catalogue_level7.c
          catalogue_rows.c
          coverage.c
          gacct.c
          keyring.c
          view.c
          view_accts.c
          view_book.c
          view_build.c
          view_child.c
          view_family.c
          view_guards.c
          view_labels.c
          view_identity.c
          view_limits.c view_list.c
          view_logins.c
          view_logouts.c
          view_margin.c
          view_user.c
          view_ranking.c
          view_models.c
          view_names.c
          view_output.c
          view_pack.c
          view_pass.c
          view_path.c
          view_people.c
          view_permits.c
          view_personal.c
          view_prices.c
          view_profile.c
          view_rates.c view_free.c
          view_route.c
          view_scope.c
          view_connection.c view_secret.c
          view_show.c
          view_zone.c
  LINKS base base_body base_net base_http raft_core node_auth node_credentials node_gov_permit node_guardrails node_pricing node_profile node_quality)
target_sources(node_gov_view PRIVATE view_mcp.c view_mcp_health.c view_members.c view_prompts.c)
