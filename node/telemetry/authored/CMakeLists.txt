q_library(node_authored
  SOURCES authored.c backup.c catch_up.c erased.c expire.c members.c migrate.c read.c upkeep.c write.c
  LINKS base base_spec base_net storage raft_core node_gov_quota node_store node_rowdb)
