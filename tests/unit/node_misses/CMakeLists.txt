q_test(misses SOURCES test_misses.c LINKS node_misses)
q_test(parts SOURCES test_parts.c LINKS node_misses)
