q_test(node_guard_text SOURCES test_text.c fixture.c LINKS node_guardrails)
q_test(node_guard_schema SOURCES test_schema.c LINKS node_guardrails)
q_test(node_guard_detect SOURCES test_detect.c fixture.c LINKS node_guardrails)
q_test(node_guard_escapes SOURCES test_escapes.c fixture.c LINKS node_guardrails)
