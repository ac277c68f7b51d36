q_library(node_flight SOURCES claims.c flight.c serve.c LINKS base base_net base_http node_cache node_serve node_upstream node_gov)
