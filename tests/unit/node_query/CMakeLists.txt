q_test(join_index SOURCES test_join_index.c LINKS node_query)
