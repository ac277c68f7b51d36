q_library(node_sandbox SOURCES helper.c landlock.c seccomp.c supervisor.c LINKS base)
