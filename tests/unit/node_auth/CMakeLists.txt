q_test(login_jwt SOURCES test_jwt.c LINKS node_auth)
