q_test(node_records_row SOURCES test_row.c LINKS node_store)
q_test(node_records_store LONG SOURCES test_store.c LINKS node_store)
q_test(node_records_clickhouse SOURCES test_clickhouse.c LINKS node_clickhouse)
q_test(node_records_copies SOURCES test_copies.c LINKS node_store)
