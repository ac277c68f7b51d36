q_test(node_spans SOURCES test_spans.c LINKS node_spans)
