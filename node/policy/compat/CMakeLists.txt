q_library(node_compat
  SOURCES compat_path.c compat.c compat_body.c compat_config.c
  LINKS base)
