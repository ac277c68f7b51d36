q_library(node_merge SOURCES span_merge.c LINKS base node_store node_formats node_query)
