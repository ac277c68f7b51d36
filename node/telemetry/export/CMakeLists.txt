q_library(node_export SOURCES exporter.c LINKS base base_spec base_net base_http node_http_client node_store node_formats)
