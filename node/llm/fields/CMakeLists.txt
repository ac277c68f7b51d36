q_library(node_fields SOURCES fields.c restriction.c tools.c tools_fields.c tools_items.c tools_models.c LINKS base base_http node_dialect)
