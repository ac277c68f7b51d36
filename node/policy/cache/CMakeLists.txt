q_library(node_cache SOURCES alike.c cache.c cache_disk.c kept.c key.c nearby.c places.c LINKS base base_net base_http node_dialect q::zstd m)
