# The build makes the certificates, so none is committed. It makes them once, so they must outlast it.
set(certs ${CMAKE_CURRENT_BINARY_DIR}/certs)
add_custom_command(
    OUTPUT ${certs}/done
    COMMAND sh ${CMAKE_CURRENT_SOURCE_DIR}/certs.sh ${certs}
    DEPENDS certs.sh)
add_custom_target(net_certs DEPENDS ${certs}/done)

q_test(net_stream LONG SOURCES test_stream.c pair.c LINKS base_net)
q_test(net_tls SOURCES test_tls.c pair.c LINKS base_net)
q_test(net_tickets SOURCES test_tickets.c pair.c LINKS base_net)
q_test(net_identity SOURCES test_certs.c pair.c LINKS base_net)
q_test(net_dial SOURCES test_dial.c pair.c LINKS base_net)
q_test(net_loop SOURCES test_loop.c LINKS base_net)
q_test(net_waitlist SOURCES test_waitlist.c LINKS base_net)
q_test(net_wakeup SOURCES test_wakeup.c LINKS base_net)
add_dependencies(unit_base_net net_certs)
target_compile_definitions(unit_base_net PRIVATE NET_CERTS_DIR="${certs}")
target_include_directories(unit_base_net PRIVATE ${CMAKE_CURRENT_SOURCE_DIR})
