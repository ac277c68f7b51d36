# Certificates live for 30 days and are made by the build, so none is committed.
set(certs ${CMAKE_CURRENT_BINARY_DIR}/certs)
add_custom_command(
    OUTPUT ${certs}/done
    COMMAND sh ${CMAKE_CURRENT_SOURCE_DIR}/certs.sh ${certs}
    DEPENDS certs.sh)
add_custom_target(net_certs DEPENDS ${certs}/done)

q_test(net_stream LONG SOURCES test_stream.c pair.c LINKS base_net)
q_test(net_tls SOURCES test_tls.c pair.c LINKS base_net)
q_test(net_identity SOURCES test_certs.c pair.c LINKS base_net)
q_test(net_dial SOURCES test_dial.c pair.c LINKS base_net)
q_test(net_loop SOURCES test_loop.c LINKS base_net)

foreach(test test_net_identity test_net_stream test_net_tls test_net_dial)
    if(TARGET ${test})
        add_dependencies(${test} net_certs)
        target_compile_definitions(${test} PRIVATE NET_CERTS_DIR="${certs}")
        target_include_directories(${test} PRIVATE ${CMAKE_CURRENT_SOURCE_DIR})
    endif()
endforeach()
