q_library(node_admin_input SOURCES dry_run.c input.c LINKS base base_http)
