q_library(interop_litellm
  SOURCES budgets.c discounts.c dump.c guardrails.c litellm.c mcp.c models.c people.c prices.c priorities.c
          providers.c rules.c saved_models.c secrets.c settings.c unused.c vendors.c
          allowlist.c compare.c defaults.c end_users.c limits.c metadata.c report.c tables.c
          hooks.c names.c own_servers.c
  LINKS base base_catalogue base_spec)
