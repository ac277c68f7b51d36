q_library(raft_table
  SOURCES chain.c
          record.c
          snapshot_file.c
          spill.c
          table.c
          table_diff.c
          table_page.c
          table_spill.c
  LINKS base q::zstd)
