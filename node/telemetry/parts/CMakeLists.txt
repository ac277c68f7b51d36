q_library(node_parts
  SOURCES divide.c outline.c part.c savings.c savings_write.c weigh.c
  LINKS base node_dialect node_store node_model)
