q_library(node_fold SOURCES fold.c LINKS base node_records node_spans node_find)
