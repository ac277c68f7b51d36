q_test(misses SOURCES test_misses.c LINKS node_misses)
