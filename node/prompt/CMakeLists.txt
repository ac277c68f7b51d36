q_library(node_prompt SOURCES template.c transform.c LINKS base base_spec node_dialect)
