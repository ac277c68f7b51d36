q_library(node_profile SOURCES caching.c ids.c profile.c same_model.c LINKS base base_spec node_dialect)
