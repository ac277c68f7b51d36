q_test(node_evals SOURCES test_sample.c LINKS node_evals)
q_test(node_conversation SOURCES test_conversation.c LINKS node_formats)
