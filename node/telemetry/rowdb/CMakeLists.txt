q_library(node_rowdb
  SOURCES copy.c index.c rowdb.c rows.c erase.c salvage.c search.c view.c
  LINKS base storage node_store)
