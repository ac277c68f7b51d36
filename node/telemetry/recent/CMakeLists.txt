q_library(node_recent SOURCES record.c LINKS base)
