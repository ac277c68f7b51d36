q_test(gov_permit SOURCES test_permit.c permit_oracle.c LINKS node_gov)
q_test(gov_permit_cluster LONG SOURCES test_permit_cluster.c permit_oracle.c ../raft_state/kit.c LINKS node_gov)
q_test(gov_permit_store SOURCES test_permit_store.c permit_oracle.c LINKS node_gov)
q_test(gov_permit_turn SOURCES test_permit_turn.c LINKS node_gov)
