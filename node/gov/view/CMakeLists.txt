q_library(node_gov_view
  PARTS models people
  SOURCES
    catalogue.c catalogue_keep.c catalogue_rows.c coverage.c gacct.c keyring.c view.c view_accts.c view_authorizers.c
    view_build.c view_child.c view_connection.c view_guards.c view_labels.c view_limits.c view_list.c view_margin.c
    view_mcp.c view_mcp_health.c view_members.c view_pack.c view_pass.c view_path.c view_permits.c view_prompts.c
    view_ranking.c view_route.c view_rules.c view_scope.c view_secret.c view_show.c view_zone.c
    models/view_aliases.c models/view_book.c models/view_family.c models/view_free.c models/view_identity.c models/view_models.c
    models/view_names.c models/view_output.c models/view_prices.c models/view_profile.c models/view_rates.c
    people/view_logins.c people/view_logouts.c people/view_people.c people/view_personal.c people/view_user.c
  LINKS base base_body base_catalogue base_net base_http raft_core node_auth node_credentials node_gov_health node_gov_permit node_guardrails node_pricing node_profile node_quality)
