# How a folder of Quorate is built. One static library a folder, explicit file lists:
#
#   # base/http/CMakeLists.txt
#   q_library(base_http
#       SOURCES h1.c headers.c sse.c
#       LINKS base q::nghttp2 q::llhttp)
#
#   # node/daemon/CMakeLists.txt
#   q_executable(quorated SOURCES main.c config.c LINKS node_request node_admin)
#
# A library's LINKS are what the layer table (tests/tidy/layers.txt) allows.

# Warnings, sanitizers and hardening for our own code, by Q_MODE.
add_library(q_options INTERFACE)
target_compile_definitions(q_options INTERFACE _GNU_SOURCE)
target_include_directories(q_options INTERFACE ${PROJECT_SOURCE_DIR})
# Faults that a test may switch on (base/plant.h). Never in what is installed.
if(Q_MODE STREQUAL "release")
    option(Q_PLANT "build with planted faults, for tests" OFF)
else()
    option(Q_PLANT "build with planted faults, for tests" ON)
endif()
if(Q_PLANT)
    target_compile_definitions(q_options INTERFACE Q_PLANT)
endif()
target_compile_options(
    q_options
    INTERFACE -Wall
              -Wextra
              -Wshadow
              -Wconversion
              -Wstrict-prototypes
              -Wmissing-prototypes
              -Wswitch-enum
              -Wvla
              -Wundef
              -Wformat=2)

# Sanitizer builds compile twice as fast with -Og. Every build is faster with line tables alone,
# which is all that a backtrace needs. For a debugger, configure with -DQ_DEBUG_INFO=-g.
set(Q_DEBUG_INFO -g1 CACHE STRING "debug information")
if(Q_CLIENT_ONLY)
    set(Q_OPTIMIZE -O2 CACHE STRING "optimisation of the release build")
    set(Q_FLAGS ${Q_OPTIMIZE} -fstack-protector-strong)
elseif(Q_MODE STREQUAL "dev")
    set(Q_OPTIMIZE -O1 CACHE STRING "optimisation of the build")
    set(Q_FLAGS ${Q_OPTIMIZE} ${Q_DEBUG_INFO} -fno-semantic-interposition)
    # A test's own code runs too briefly to repay its optimization.
    list(APPEND Q_FLAGS $<$<BOOL:$<TARGET_PROPERTY:Q_IS_TEST>>:-O0>)
    if(NOT Q_OPTIMIZE STREQUAL "-O2") # Below that, GCC knows too little about ranges to judge bounds.
        list(APPEND Q_FLAGS -Wno-array-bounds -Wno-stringop-overread -Wno-format-truncation)
    endif()
elseif(Q_MODE STREQUAL "asan")
    set(Q_FLAGS -Og ${Q_DEBUG_INFO} -fsanitize=address,undefined -fno-sanitize-recover=all)
    set(Q_LINK_FLAGS -fsanitize=address,undefined)
elseif(Q_MODE STREQUAL "tsan")
    set(Q_FLAGS -Og ${Q_DEBUG_INFO} -fsanitize=thread)
    set(Q_LINK_FLAGS -fsanitize=thread)
elseif(Q_MODE STREQUAL "fuzz")
    if(NOT CMAKE_C_COMPILER_ID MATCHES "Clang")
        message(FATAL_ERROR "the fuzz preset needs clang; run script/setup fuzz")
    endif()
    # Line counters cost little beside the sanitizers, so the same binaries also measure coverage.
    set(Q_FLAGS -O1 ${Q_DEBUG_INFO} -fsanitize=fuzzer-no-link,address,undefined
                -fno-sanitize-recover=all -fprofile-instr-generate -fcoverage-mapping)
    set(Q_LINK_FLAGS -fsanitize=address,undefined -fprofile-instr-generate)
elseif(Q_MODE STREQUAL "release")
    set(Q_OPTIMIZE -O2 CACHE STRING "optimisation of the release build")
    set(Q_FLAGS ${Q_OPTIMIZE} ${Q_DEBUG_INFO} -U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=3
                -fstack-protector-strong -fstack-clash-protection -fno-plt -fno-semantic-interposition)
    # Level 3 makes each memcpy() look larger at first, so that slice_put() would no longer be inlined.
    list(APPEND Q_FLAGS $<$<C_COMPILER_ID:GNU>:--param=max-inline-insns-single=140>)
    set(Q_LINK_FLAGS -Wl,-z,relro -Wl,-z,now -Wl,-z,noexecstack -Wl,--as-needed)
    if(CMAKE_SYSTEM_PROCESSOR MATCHES "x86_64|AMD64")
        list(APPEND Q_FLAGS -fcf-protection)
        # GCC's own choice, `rep stos` and `rep movs`, is slow to start for a few hundred bytes.
        list(APPEND Q_FLAGS $<$<C_COMPILER_ID:GNU>:-mstringop-strategy=libcall>)
    endif()
    # The whole program is optimised at once: 8 % fewer instructions a request, for a minute at the link.
    option(Q_WHOLE "optimise at link time" ON)
    if(Q_WHOLE)
        include(CheckIPOSupported)
        check_ipo_supported(RESULT CMAKE_INTERPROCEDURAL_OPTIMIZATION OUTPUT Q_WHY LANGUAGES C)
    endif()
else()
    message(FATAL_ERROR "Q_MODE is '${Q_MODE}'; it must be dev, asan, tsan, release or fuzz")
endif()
# Sanitizers unwind by frame pointers. To profile a release with `perf record -g`, configure it with
# -DQ_OPTIMIZE="-O2;-fno-omit-frame-pointer".
if(NOT Q_MODE STREQUAL "release")
    list(APPEND Q_FLAGS -fno-omit-frame-pointer)
endif()
# A newer or different compiler may know more warnings, which must not stop somebody who only wants the programs.
string(COMPARE NOTEQUAL ${Q_MODE} release Q_FOR_TESTS)
option(Q_WERROR "make GCC's warnings errors, as the presets do" ${Q_FOR_TESTS})
if(CMAKE_C_COMPILER_ID STREQUAL "GNU")
    if(Q_OPTIMIZE MATCHES "-O[23]")
        # It takes yyjson's checks for NULL as a sign that an object's members are at address zero.
        list(APPEND Q_FLAGS --param=min-pagesize=0)
    endif()
    # Otherwise an initializer may clear only the first member of a union.
    list(APPEND Q_FLAGS -fzero-init-padding-bits=unions)
    if(Q_WERROR)
        list(APPEND Q_FLAGS -Werror)
    endif()
    if(NOT Q_MODE STREQUAL "release" OR Q_OPTIMIZE STREQUAL "-O0")
        list(APPEND Q_FLAGS -Wno-maybe-uninitialized) # sanitizers and -O0 make it cry wolf
    endif()
endif()
# The tests link dozens of programs, and mold is several times faster at that than the default.
# Debian 13's cannot read GCC 16's linker scripts.
if(NOT Q_MODE STREQUAL "release")
    include(CheckLinkerFlag)
    check_linker_flag(C -fuse-ld=mold Q_MOLD_WORKS)
endif()
if(Q_MOLD_WORKS)
    list(APPEND Q_LINK_FLAGS -fuse-ld=mold)
endif()
target_compile_options(q_options INTERFACE ${Q_FLAGS})
target_link_options(q_options INTERFACE ${Q_LINK_FLAGS})

# q_library(NAME [PARTS folder...] SOURCES file... [LINKS target...])
# A part (tests/tidy/layers.txt) is compiled in the unit of its parent folder.
function(q_library name)
    cmake_parse_arguments(PARSE_ARGV 1 arg "" "" "PARTS;SOURCES;LINKS")
    add_library(${name} STATIC ${arg_SOURCES})
    set_target_properties(${name} PROPERTIES Q_PARTS "${arg_PARTS}")
    target_link_libraries(${name} PUBLIC q_options ${arg_LINKS})
    q_unity(${name})
endfunction()

# q_executable(NAME SOURCES file... [LINKS target...]): build/<preset>/bin/NAME, and for the preset
# `release` a link to it in build/bin/.
function(q_executable name)
    cmake_parse_arguments(PARSE_ARGV 1 arg "" "" "SOURCES;LINKS")
    add_executable(${name} ${arg_SOURCES})
    target_link_libraries(${name} PRIVATE q_options ${arg_LINKS})
    q_unity(${name})
    set_target_properties(${name} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bin)
    if(Q_PORTABLE)
        q_make_portable(${name})
    endif()
    if(PROJECT_BINARY_DIR STREQUAL "${PROJECT_SOURCE_DIR}/build/release")
        set(bin ${PROJECT_SOURCE_DIR}/build/bin)
        file(MAKE_DIRECTORY ${bin})
        file(RELATIVE_PATH target ${bin} ${PROJECT_BINARY_DIR}/bin/${name})
        add_custom_command(
            TARGET ${name} POST_BUILD
            COMMAND ${CMAKE_COMMAND} -E create_symlink ${target} ${bin}/${name}
            VERBATIM)
    endif()
endfunction()
