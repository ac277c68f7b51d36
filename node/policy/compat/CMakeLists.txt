q_library(node_compat
  SOURCES door.c habit.c habit_body.c habit_config.c
  LINKS base)
