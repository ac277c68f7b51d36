# How unit tests and fuzzers are built:
#
#   # tests/unit/base_http/CMakeLists.txt: a cmocka test, run by ctest as `http_sse`
#   q_test(http_sse SOURCES test_sse.c LINKS base_http)
#
#   # tests/fuzz/CMakeLists.txt: LLVMFuzzerTestOneInput() in fuzz_sse.c.
#   # Its corpus is tests/fuzz/corpus/sse/, and every preset replays it as ctest `fuzz_sse`.
#   q_fuzz(sse SOURCES fuzz_sse.c LINKS base_http)
#
# The tests of a directory share one program, which takes a test's name: `build/dev/tests/unit_base_http http_sse`.
# Each test still runs in a process of its own. All corpora are replayed by `build/dev/tests/replay NAME FILE...`.

if(Q_MODE MATCHES "asan|fuzz")
    list(APPEND Q_TEST_ENVIRONMENT
         "ASAN_OPTIONS=detect_stack_use_after_return=1:strict_string_checks=1:abort_on_error=1"
         "UBSAN_OPTIONS=print_stacktrace=1" "LSAN_OPTIONS=print_suppressions=0")
elseif(Q_MODE STREQUAL "tsan")
    list(APPEND Q_TEST_ENVIRONMENT "TSAN_OPTIONS=halt_on_error=1:second_deadlock_stack=1")
endif()

# Writes the table in which a shared program looks up the name of a test (tests/lib/entries.h).
function(q_write_entries program)
    get_target_property(names ${program} Q_ENTRIES)
    get_target_property(kind ${program} Q_KIND)
    set(declarations "")
    set(rows "")
    foreach(name IN LISTS names)
        string(APPEND declarations "${kind}_entry_fn ${kind}_entry_${name};\n")
        string(APPEND rows "    {\"${name}\", ${kind}_entry_${name}},\n")
    endforeach()
    file(CONFIGURE OUTPUT ${program}_entries.c CONTENT "#include \"tests/lib/entries.h\"
${declarations}const struct ${kind}_entry ${kind}_entries[] = {\n${rows}    {NULL, NULL}};\n")
    target_sources(${program} PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/${program}_entries.c)
endfunction()

add_custom_target(test-programs)
function(q_test_program program)
    add_executable(${program} ${ARGN})
    add_dependencies(test-programs ${program})
    target_link_libraries(${program} PRIVATE q_options)
    set_target_properties(${program} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/tests Q_IS_TEST ON)
endfunction()

# Adds the test @name to a shared program. The function @entry of the first source gets a name of its own.
function(q_add_entry program kind driver name entry first)
    if(NOT TARGET ${program})
        q_test_program(${program} ${PROJECT_SOURCE_DIR}/${driver})
        set_property(TARGET ${program} PROPERTY Q_KIND ${kind})
        cmake_language(EVAL CODE "cmake_language(DEFER CALL q_write_entries ${program})")
    endif()
    set_property(TARGET ${program} APPEND PROPERTY Q_ENTRIES ${name})
    set_source_files_properties(${first} PROPERTIES COMPILE_DEFINITIONS ${entry}=${kind}_entry_${name}
                                                    COMPILE_OPTIONS -Wno-missing-prototypes)
    target_sources(${program} PRIVATE ${first} ${ARGN})
endfunction()

# q_test(NAME [LONG] [ALONE | PROGRAM suffix] SOURCES file... [LINKS target...]). main() is in the first file.
#
#   LONG     It takes more than two seconds with sanitizers, so it belongs to the step `unit-long`.
#   ALONE    It replaces functions of the product, or takes arguments. Its program is test_NAME.
#   PROGRAM  It shares a program with the tests whose other sources replace the same functions.
#
# The timeouts only end a hung test, so they allow for a slow and busy machine.
function(q_test name)
    cmake_parse_arguments(PARSE_ARGV 1 arg "LONG;ALONE" "PROGRAM" "SOURCES;LINKS")
    if(arg_ALONE)
        set(program test_${name})
        q_test_program(${program} ${arg_SOURCES})
        add_test(NAME ${name} COMMAND ${program} WORKING_DIRECTORY ${PROJECT_SOURCE_DIR})
    else()
        cmake_path(GET CMAKE_CURRENT_SOURCE_DIR FILENAME directory)
        string(JOIN _ program unit ${directory} ${arg_PROGRAM})
        q_add_entry(${program} unit tests/lib/unit_main.c ${name} main ${arg_SOURCES})
        add_test(NAME ${name} COMMAND ${program} ${name} WORKING_DIRECTORY ${PROJECT_SOURCE_DIR})
    endif()
    if(arg_ALONE OR arg_PROGRAM)
        # A unit also holds what the test replaces. The linker takes the test's definition, which comes first.
        target_link_options(${program} PRIVATE -Wl,--allow-multiple-definition)
    endif()
    target_link_libraries(${program} PRIVATE ${arg_LINKS} q::cmocka)
    set_tests_properties(${name} PROPERTIES TIMEOUT 300 LABELS unit ENVIRONMENT "${Q_TEST_ENVIRONMENT}")
    if(arg_LONG)
        set_tests_properties(${name} PROPERTIES TIMEOUT 3600 LABELS unit-long)
    elseif(CMAKE_CROSSCOMPILING_EMULATOR)
        set_tests_properties(${name} PROPERTIES TIMEOUT 3000) # Emulation is ten times slower.
    endif()
endfunction()

function(q_libfuzzer_program name corpus)
    add_executable(fuzz_${name} ${ARGN})
    set_target_properties(fuzz_${name} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/fuzz)
    target_link_options(fuzz_${name} PRIVATE -fsanitize=fuzzer)
    # The entry point has no header of its own. Write no default.profraw; LLVM_PROFILE_FILE still overrides that.
    set_source_files_properties(${ARGN} PROPERTIES COMPILE_OPTIONS
                                                   "-Wno-missing-prototypes;-fprofile-instr-generate=/dev/null")
    # New inputs stay in build/ until script/fuzz merges them into the corpus.
    set(found ${PROJECT_BINARY_DIR}/corpus/${name})
    file(MAKE_DIRECTORY ${found})
    add_test(NAME fuzz_${name} COMMAND fuzz_${name} -seed=1 -runs=${Q_FUZZ_RUNS} -rss_limit_mb=2048 ${found} ${corpus})
endfunction()

# q_fuzz(NAME [JSON] SOURCES file... [LINKS target...]). JSON: the inputs contain JSON, which
# libFuzzer then mutates by value instead of by byte.
function(q_fuzz name)
    cmake_parse_arguments(PARSE_ARGV 1 arg "JSON" "" "SOURCES;LINKS")
    set(corpus ${PROJECT_SOURCE_DIR}/tests/fuzz/corpus/${name})
    if(NOT EXISTS ${corpus})
        message(FATAL_ERROR "fuzz_${name} has no corpus: commit inputs in tests/fuzz/corpus/${name}/")
    endif()
    if(Q_MODE STREQUAL "fuzz")
        q_libfuzzer_program(${name} ${corpus} ${arg_SOURCES})
        target_link_libraries(fuzz_${name} PRIVATE q_options ${arg_LINKS})
        if(arg_JSON)
            target_link_libraries(fuzz_${name} PRIVATE json_mutator)
        endif()
    else()
        q_add_entry(replay fuzz tests/fuzz/driver.c ${name} LLVMFuzzerTestOneInput ${arg_SOURCES})
        target_link_libraries(replay PRIVATE ${arg_LINKS})
        add_test(NAME fuzz_${name} COMMAND replay ${name} ${corpus})
    endif()
    set_tests_properties(fuzz_${name} PROPERTIES TIMEOUT 300 LABELS fuzz ENVIRONMENT "${Q_TEST_ENVIRONMENT}")
endfunction()
