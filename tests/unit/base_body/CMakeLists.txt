q_test(body SOURCES test_body.c body_kit.c LINKS base_body)
