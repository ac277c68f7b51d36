q_test(sandbox SOURCES test_sandbox.c LINKS node_sandbox)
