q_library(node_cache SOURCES equivalence.c cache.c cache_tier.c kept.c key.c nearby.c disk_index.c LINKS base base_net base_http node_dialect q::zstd m)
