q_test(replay_engine LONG SOURCES test_replay.c ../raft_state/kit.c LINKS node_replay)
q_test(replay_facts SOURCES test_facts.c LINKS node_admission node_store)
