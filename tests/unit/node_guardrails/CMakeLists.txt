q_test(node_guard_text SOURCES test_text.c desk.c LINKS node_guardrails)
q_test(node_guard_schema SOURCES test_schema.c LINKS node_guardrails)
q_test(node_guard_find SOURCES test_find.c desk.c LINKS node_guardrails)
q_test(node_guard_escapes SOURCES test_escapes.c desk.c LINKS node_guardrails)
