# Builds the dashboard served at /ui/. esbuild bundles it from Debian's packages, without network access, and the result
# is compressed and compiled in. Debian installs Node packages in two directories.
find_program(Q_ESBUILD esbuild)
find_package(Python3 REQUIRED COMPONENTS Interpreter)
set(Q_NODE_PATH /usr/share/nodejs:/usr/lib/nodejs)
foreach(module IN ITEMS mithril chart.js)
    find_path(Q_UI_${module} ${module}/package.json PATHS /usr/share/nodejs /usr/lib/nodejs NO_DEFAULT_PATH)
    mark_as_advanced(Q_UI_${module})
    if(NOT Q_UI_${module})
        message(FATAL_ERROR "node-${module} is missing; run script/setup")
    endif()
endforeach()
if(NOT Q_ESBUILD)
    message(FATAL_ERROR "esbuild is missing; run script/setup")
endif()

file(GLOB_RECURSE sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/src/*.ts)
set(out ${CMAKE_CURRENT_BINARY_DIR})
set(files ${CMAKE_CURRENT_SOURCE_DIR}/index.html ${out}/app.js ${out}/style.css
          ${CMAKE_CURRENT_SOURCE_DIR}/icon.svg)
set(esbuild ${CMAKE_COMMAND} -E env NODE_PATH=${Q_NODE_PATH} ${Q_ESBUILD} --log-level=warning --minify
            --charset=utf8 --legal-comments=none)
add_custom_command(
    OUTPUT ${out}/app.js ${out}/style.css ${out}/files.c
    COMMAND ${esbuild} --bundle --target=es2021 --outfile=${out}/app.js src/main.ts
    COMMAND ${esbuild} --outfile=${out}/style.css style.css
    COMMAND Python3::Interpreter pack.py ${out}/files.c ${files}
    WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR}
    DEPENDS ${sources} index.html icon.svg style.css pack.py
    VERBATIM)
q_library(ui SOURCES ${out}/files.c)
