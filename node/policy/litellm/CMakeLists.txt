q_library(node_litellm SOURCES litellm_key.c litellm_model.c openrouter_key.c
  LINKS base base_spec interop_litellm node_gov node_pricing node_routing)
