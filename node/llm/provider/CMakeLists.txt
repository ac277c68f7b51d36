q_library(node_provider
  SOURCES anthropic.c bedrock.c cohere.c gemini.c openai.c provider.c provider_limits.c sim.c sim_anthropic.c sim_openai.c sim_schema.c
          verdict.c
  LINKS base base_http node_dialect)
