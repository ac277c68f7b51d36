set(region region.c tally.c teams.c vendor.c)
# Tests are not optimized, but these simulate thousands of days.
set_source_files_properties(${region} PROPERTIES COMPILE_OPTIONS -O1)
q_test(gov_health SOURCES test_health.c LINKS node_routing)
q_test(gov_hints SOURCES test_hints.c LINKS node_gov_health)
q_test(gov_days LONG SOURCES test_days.c bars.c ${region} LINKS node_routing node_gov m)
q_test(gov_days_long LONG SOURCES test_days_long.c bars.c ${region} LINKS node_routing node_gov m)
q_test(gov_days_parts LONG SOURCES test_parts.c ${region} LINKS node_routing node_gov m)
