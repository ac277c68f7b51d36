# The certificates are those of tests/unit/base_net.
set(certs ${CMAKE_CURRENT_BINARY_DIR}/../base_net/certs)

foreach(name main_path h1 h2 h2_limits deadlines whole)
    q_test(upstream_${name} SOURCES test_${name}.c got.c site.c LINKS node_http_client)
endforeach()
q_test(upstream_proxy SOURCES test_proxy.c LINKS node_http_client)
q_test(upstream_h2_queue SOURCES test_h2_queue.c LINKS node_http_client)
q_test(upstream_turns SOURCES test_turns.c LINKS node_http_client)
add_dependencies(unit_node_http_client net_certs)
target_compile_definitions(unit_node_http_client PRIVATE NET_CERTS_DIR="${certs}")
target_include_directories(unit_node_http_client PRIVATE ${CMAKE_CURRENT_SOURCE_DIR})
