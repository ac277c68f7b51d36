q_library(node_store
  SOURCES ask.c gather.c head.c out.c query.c records.c retention.c rollup.c row.c search.c sieve.c store.c sums.c
          sweep.c tally.c
  LINKS base base_net storage)
