q_library(client_update SOURCES assign.c flag.c patch.c LINKS base base_spec)
