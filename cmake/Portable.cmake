# The portable build (script/portable): static programs that need only the kernel.
# Q_PORTABLE names the folder with the libraries that were compiled for it.
find_package(Python3 REQUIRED COMPONENTS Interpreter)

target_compile_options(q_options INTERFACE -g0)
set(CMAKE_C_LINK_OPTIONS_PIE -static-pie) # Instead of -pie, which would contradict it.
set(CMAKE_SKIP_RPATH ON)
target_link_directories(q_options INTERFACE ${Q_PORTABLE})
# What the archives themselves need. The linker takes only the members that are used.
set(CMAKE_C_STANDARD_LIBRARIES "-Wl,--start-group -lssl -lcrypto -lnghttp2 -luv -lsnappy -llz4 -lbz2 -lzstd -lz \
-lxxhash -lgflags -luring -lstdc++ -lm -latomic -Wl,--end-group")

# The link map tells script/release.d/contents.py which packages are in the program.
function(q_make_portable program)
    target_sources(${program} PRIVATE ${PROJECT_SOURCE_DIR}/base/bundled/isolate.c)
    target_link_options(${program} PRIVATE -Wl,--gc-sections,--strip-debug -Wl,-Map=${PROJECT_BINARY_DIR}/${program}.map)
endfunction()
