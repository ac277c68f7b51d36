# Q_CLIENT_ONLY: builds and installs quoratectl alone, with any C23 compiler that has GNU extensions.
include(GNUInstallDirs)

if(APPLE)
    target_include_directories(q_options INTERFACE ${PROJECT_SOURCE_DIR}/cmake/macos)
    target_compile_definitions(q_options INTERFACE _DARWIN_C_SOURCE st_ctim=st_ctimespec)
endif()
foreach(folder base base/spec base/prices interop/litellm raft/table raft/command raft/state raft/backup client)
    add_subdirectory(${folder})
endforeach()
install(TARGETS quoratectl RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR})
