# The other rules need no build; .ci/run runs them as the step `tidy`.
if(Q_MODE STREQUAL "dev")
    add_test(NAME layer_calls COMMAND python3 ${CMAKE_CURRENT_SOURCE_DIR}/symbols.py ${PROJECT_BINARY_DIR})
    set_tests_properties(layer_calls PROPERTIES TIMEOUT 120 LABELS unit)
endif()
