foreach(name sigv4 cred)
    q_test(cred_${name} SOURCES test_${name}.c LINKS node_credentials)
endforeach()
