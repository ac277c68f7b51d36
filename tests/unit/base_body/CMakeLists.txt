q_test(body SOURCES test_body.c body_kit.c LINKS base_body)
q_test(body_data SOURCES test_data.c LINKS base_body)
q_test(body_incoming SOURCES test_incoming.c LINKS base_body base_http)
q_test(body_tree SOURCES test_tree.c LINKS base_body)
