q_library(base_litellm
  SOURCES budgets.c discounts.c dump.c guardrails.c litellm.c mcp.c models.c people.c prices.c priorities.c
          providers.c rules.c unused.c
  LINKS base base_spec)
