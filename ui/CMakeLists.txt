# Builds the dashboard served at /ui/. Its files are bundled, compressed and compiled in.
file(GLOB_RECURSE sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/src/*)
set(out ${CMAKE_CURRENT_BINARY_DIR})
add_custom_command(
    OUTPUT ${out}/files.c
    COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/bundle ${out}/www
    COMMAND Python3::Interpreter pack.py ${out}/files.c ${out}/www
    WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR}
    DEPENDS ${sources} index.html icon.svg bundle pack.py ${PROJECT_SOURCE_DIR}/base/wording/cache_causes.def
    VERBATIM)
q_library(ui SOURCES ${out}/files.c)
