q_library(node_habit
  SOURCES door.c habit.c habit_body.c habit_config.c
  LINKS base)
