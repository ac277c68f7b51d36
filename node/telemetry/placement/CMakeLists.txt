q_library(node_placement
  SOURCES adopt.c catalog.c keeper.c loss.c placement.c repair.c salvage.c survey.c writer.c
  LINKS base node_store)
