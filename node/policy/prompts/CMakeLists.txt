q_library(node_prompts SOURCES template.c transform.c LINKS base base_spec node_dialect)
