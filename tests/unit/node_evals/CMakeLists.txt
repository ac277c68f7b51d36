q_test(node_evals SOURCES test_sample.c LINKS node_evals)
