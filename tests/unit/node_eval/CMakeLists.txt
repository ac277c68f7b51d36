q_test(node_eval SOURCES test_sample.c LINKS node_eval)
