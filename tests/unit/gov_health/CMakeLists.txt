q_test(gov_health SOURCES test_health.c LINKS node_routing)
q_test(gov_silence SOURCES test_silence.c LINKS node_gov_health)
