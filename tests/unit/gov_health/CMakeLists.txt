set(region bars.c region.c teams.c vendor.c)
q_test(gov_health SOURCES test_health.c LINKS node_routing)
q_test(gov_days LONG SOURCES test_days.c ${region} LINKS node_routing node_gov m)
q_test(gov_days_long LONG SOURCES test_days_long.c ${region} LINKS node_routing node_gov m)
