q_test(client_args SOURCES test_args.c LINKS client)
q_test(client_table SOURCES test_table.c LINKS client)
q_test(client_dump SOURCES test_dump.c LINKS client_litellm)
q_test(client_prices SOURCES test_prices.c LINKS client_prices)
q_test(client_explain SOURCES test_explain.c LINKS client)
if(TARGET test_client_explain)
    target_compile_definitions(test_client_explain
                               PRIVATE REFERENCE_FILE="${PROJECT_SOURCE_DIR}/docs/reference.md")
endif()
