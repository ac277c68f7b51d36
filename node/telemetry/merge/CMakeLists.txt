q_library(node_merge SOURCES fold.c LINKS base node_store node_formats node_query)
