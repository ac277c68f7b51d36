q_library(node_pipeline SOURCES pipeline.c LINKS base node_request node_call node_attempt)
