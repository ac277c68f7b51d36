q_library(node_guardrails SOURCES doc.c find.c find_mark.c find_pii.c find_secret.c flow.c mark.c rules.c text.c LINKS base base_spec node_dialect q::hs m)
target_sources(node_guardrails PRIVATE escapes.c events.c form.c others.c same.c scanner.c schema.c seen.c silence.c slow.c texts.c)
target_link_libraries(node_guardrails PUBLIC q::pcre2)
