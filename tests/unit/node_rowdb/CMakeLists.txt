q_test(node_rowdb LONG SOURCES test_rowdb.c search.c LINKS node_rowdb)
q_test(node_rowdb_faults ALONE SOURCES test_faults.c search.c memory_kv.c LINKS node_rowdb raft_core)
q_test(node_authored_pace SOURCES test_pace.c LINKS base)
