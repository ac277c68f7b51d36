q_library(node_login SOURCES jwt.c oidc.c sign.c LINKS base base_net base_http node_upstream)
