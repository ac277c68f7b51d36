q_library(node_guardrails SOURCES doc.c detect.c detect_placeholder.c detect_pii.c detect_secret.c inspect.c placeholder.c rules.c text.c LINKS base base_spec node_dialect q::hs m)
target_sources(node_guardrails PRIVATE escapes.c events.c schema_format.c external_check.c json_equal.c scanner.c schema.c clean_cache.c empty_response.c pcre_regex.c texts.c)
target_link_libraries(node_guardrails PUBLIC q::pcre2)
