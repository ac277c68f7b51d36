q_test(login_jwt SOURCES test_jwt.c LINKS node_auth)
q_test(login_oauth SOURCES test_oauth.c LINKS node_auth)
q_test(claude_settings SOURCES test_claude_settings.c LINKS node_auth base_body)
