# Quorate: a distributed gateway for LLM providers. See README.md; presets in CMakePresets.json.
cmake_minimum_required(VERSION 4.4)
project(quorate LANGUAGES C)

file(STRINGS base/version/version.h Q_VERSION REGEX "^#define QUORATE_VERSION ")
string(REGEX REPLACE ".*\"(.*)\"" "\\1" Q_VERSION "${Q_VERSION}")
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS base/version/version.h)

set(Q_MODE release CACHE STRING "dev, asan, tsan, release or fuzz; set by the presets")
set(Q_FUZZ_RUNS 20000 CACHE STRING "inputs per fuzzer when ctest runs the fuzz preset")
option(BUILD_TESTING "build the tests" OFF)
option(Q_BENCH "build what script/bench measures with" OFF)
if(CMAKE_SYSTEM_NAME STREQUAL "Linux")
    option(Q_CLIENT_ONLY "build only quoratectl" OFF)
else()
    set(Q_CLIENT_ONLY ON) # quorated needs Linux.
endif()
include(CMakeDependentOption)
cmake_dependent_option(Q_UNITY "compile each directory as one unit (cmake/Unity.cmake)" ON "NOT Q_CLIENT_ONLY" OFF)
set(Q_PORTABLE "" CACHE PATH "link statically, with the libraries in this folder; set by script/portable")

# script/toolchain has the same numbers, and says why the cross compiler may be older.
if(CMAKE_C_COMPILER_ID STREQUAL "GNU" AND CMAKE_CROSSCOMPILING_EMULATOR)
    set(Q_COMPILER_MIN 15)
elseif(CMAKE_C_COMPILER_ID STREQUAL "GNU")
    set(Q_COMPILER_MIN 16)
elseif(CMAKE_C_COMPILER_ID STREQUAL "AppleClang")
    set(Q_COMPILER_MIN 17) # It is based on Clang 19, the first with constexpr.
elseif(Q_CLIENT_ONLY)
    set(Q_COMPILER_MIN 19)
else()
    set(Q_COMPILER_MIN 22)
endif()
if(CMAKE_C_COMPILER_VERSION VERSION_LESS Q_COMPILER_MIN)
    message(FATAL_ERROR "${CMAKE_C_COMPILER} is version ${CMAKE_C_COMPILER_VERSION}, and the build needs ${Q_COMPILER_MIN}. "
                        "Run `PATH=$(script/toolchain)`, and configure a new directory.")
endif()

set(CMAKE_C_STANDARD 23)
set(CMAKE_C_STANDARD_REQUIRED ON)
set(CMAKE_C_EXTENSIONS ON)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)
include(CheckPIESupported)
check_pie_supported(LANGUAGES C)

include(cmake/Libraries.cmake)
include(cmake/Hot.cmake)
include(cmake/Unity.cmake)
include(cmake/Quorate.cmake)
if(Q_PORTABLE)
    include(cmake/Portable.cmake)
elseif(Q_CLIENT_ONLY)
    include(cmake/ClientOnly.cmake)
    return()
endif()

# Our folders, from the bottom up (tests/tidy/layers.txt), programs last.
set(Q_FOLDERS
    base
    base/spec
    base/prices
    interop/litellm
    base/net
    base/body
    base/http
    storage
    raft/table
    raft/command
    raft/state
    raft/backup
    raft/engine
    raft/link
    raft/policy
    raft/cluster
    raft
    node/http/server
    node/http/client
    node/llm/dialect
    node/llm/bound
    node/llm/fields
    node/llm/profile
    node/llm/translate
    node/llm/provider
    node/llm/credentials
    node/policy/authorizer
    node/policy/cache
    node/policy/items
    node/policy/singleflight
    node/policy/guardrails/*
    node/policy/guardrails
    node/policy/prompts
    node/telemetry/recent
    node/telemetry/store
    node/telemetry/clickhouse
    node/telemetry/formats
    node/gov/health
    node/gov/permit
    node/gov/quota
    node/gov/view
    node/gov/lease
    node/gov
    node/telemetry/rowdb
    node/telemetry/authored
    node/telemetry/query
    node/resources
    node/telemetry/model
    node/telemetry/scan
    node/telemetry/annotations
    node/telemetry/evals
    node/policy/compat
    node/admin/webhooks
    node/admin/usage
    node/policy/quality
    node/policy/ranker
    node/admin/statements
    node/policy/routing
    node/policy/litellm
    node/policy/review
    node/policy/service
    node/telemetry/export
    node/telemetry/placement
    node/telemetry/replication
    node/telemetry/parts
    node/telemetry/misses
    node/backup
    node/prices
    node/auth
    node/mcp
    node/pricing
    node/admission
    node/replay
    node/pipeline/request
    node/pipeline/call
    node/pipeline/attempt
    node/pipeline
    node/filters
    node/endpoints/*
    node/endpoints
    ui
    node/admin/input
    node/admin/describe
    node/sandbox
    node/secrets
    node/admin/alerts
    node/admin/scim
    node/admin/self
    node/admin/api
    node/daemon
    client)
if(BUILD_TESTING)
    enable_testing()
    include(cmake/Tests.cmake)
    list(APPEND Q_FOLDERS tests/unit/* tests/unit/*/* tests/*)
elseif(Q_BENCH)
    list(APPEND Q_FOLDERS tests/bench)
endif()

# A folder joins the build when it has a CMakeLists.txt; the glob is asked again at every build.
set(Q_FILES "")
foreach(folder IN LISTS Q_FOLDERS)
    file(GLOB files CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/${folder}/CMakeLists.txt)
    list(APPEND Q_FILES ${files})
endforeach()
list(REMOVE_DUPLICATES Q_FILES)
foreach(file IN LISTS Q_FILES)
    get_filename_component(directory ${file} DIRECTORY)
    add_subdirectory(${directory})
endforeach()
if(Q_MODE STREQUAL "release")
    include(cmake/Install.cmake)
endif()
