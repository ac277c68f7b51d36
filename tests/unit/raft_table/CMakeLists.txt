q_test(raft_chain SOURCES test_chain.c LINKS raft_core)
q_test(raft_record SOURCES test_record.c LINKS raft_core)
q_test(raft_snapshot_file SOURCES test_snapshot_file.c LINKS raft_core)
q_test(raft_table LONG SOURCES test_table.c LINKS raft_core)
