q_library(client_litellm SOURCES dump.c litellm.c models.c people.c providers.c settings.c LINKS base base_spec)
