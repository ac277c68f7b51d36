q_test(mcp SOURCES test_mcp.c LINKS node_mcp)
q_test(mcp_login SOURCES test_login.c LINKS node_mcp)
q_test(mcp_sessions SOURCES test_sessions.c LINKS node_mcp)
q_test(mcp_arguments SOURCES test_arguments.c LINKS node_mcp)
