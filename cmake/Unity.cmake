# Unity builds. Half of the compiler's time goes into headers, so the sources of one directory are compiled as one unit.
# Two files of a directory therefore cannot use the same private name. The step `no-unity` finds missing includes.

# These files, and the files of these directories, are compiled by themselves.
set(Q_NOT_IN_UNITS
    # Tests replace them at link time, or wrap their functions. The linker sees no call within a unit.
    base/clock.c
    base/crypto.c
    base/log.c
    base/net
    raft/cluster
    raft/command/cmd.c
    raft/engine/engine.c
    raft/link/peer.c
    raft/link/wire_raft.c
    raft/state/fsm.c
    storage
    # It defines the tables, through a macro that must precede the headers.
    base/spec/kind.c
    # They share a private name with a neighbour.
    node/gov/health/health_manager.c
    node/llm/provider/sim_openai.c
    raft/link/wire_sync.c)

function(q_make_units target)
    get_target_property(sources ${target} SOURCES)
    get_target_property(parts ${target} Q_PARTS)
    foreach(source IN LISTS sources)
        cmake_path(ABSOLUTE_PATH source NORMALIZE OUTPUT_VARIABLE path)
        cmake_path(RELATIVE_PATH path BASE_DIRECTORY ${PROJECT_SOURCE_DIR})
        get_source_file_property(generated ${source} GENERATED)
        cmake_path(GET path PARENT_PATH directory)
        cmake_path(GET source PARENT_PATH subdirectory)
        if(subdirectory AND subdirectory IN_LIST parts)
            cmake_path(GET directory PARENT_PATH directory)
        endif()
        q_is_cold(is_cold ${path})
        if(NOT generated AND NOT path IN_LIST Q_NOT_IN_UNITS AND NOT directory IN_LIST Q_NOT_IN_UNITS)
            string(MAKE_C_IDENTIFIER ${directory} unit)
            if(is_cold)
                string(APPEND unit _cold)
            endif()
            set_source_files_properties(${source} PROPERTIES UNITY_GROUP ${unit})
            # A source with options of its own would leave its unit, so the unit's file gets them.
            set(source ${CMAKE_CURRENT_BINARY_DIR}/CMakeFiles/${target}.dir/Unity/unity_${unit}_c.c)
        endif()
        if(is_cold)
            set_source_files_properties(${source} PROPERTIES COMPILE_OPTIONS "-Og;-fno-inline")
        endif()
    endforeach()
    set_target_properties(${target} PROPERTIES UNITY_BUILD ON UNITY_BUILD_MODE GROUP)
    # Without this, `static int n;` in two files would silently be one variable.
    target_compile_options(${target} PRIVATE -Wredundant-decls)
endfunction()

# q_unity(TARGET) waits for the end of the directory, which may add more sources to the target.
function(q_unity target)
    if(Q_UNITY)
        cmake_language(EVAL CODE "cmake_language(DEFER CALL q_make_units ${target})")
    endif()
endfunction()
