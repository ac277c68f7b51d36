q_library(node_cache SOURCES equivalence.c cache.c content.c cache_tier.c disk_cache.c disk_entry.c key.c scripts.c semantic_index.c disk_index.c LINKS base base_net base_http node_dialect q::zstd m)
