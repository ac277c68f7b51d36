q_test(sandbox ALONE SOURCES test_sandbox.c LINKS node_sandbox)
