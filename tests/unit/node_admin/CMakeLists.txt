q_test(api_advice SOURCES test_advice.c ../raft_state/kit.c LINKS node_admin)
q_test(api_level SOURCES test_level.c ../raft_state/kit.c LINKS node_admin)
q_test(api_usage_found SOURCES test_usage_found.c LINKS node_admin)
