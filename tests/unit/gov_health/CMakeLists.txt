q_test(gov_health SOURCES test_health.c LINKS node_routing)
