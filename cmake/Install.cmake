# `cmake --install build/release [--prefix P]`: programs, man pages, completion, documents, and a
# systemd unit that runs what was installed.
#
# Debian 12 has no libraft and no libyyjson in its archive proper: there they are installed beside the
# programs, which then need nothing that is not in it.
include(GNUInstallDirs)

set(Q_CODENAME "")
if(EXISTS /etc/os-release)
    file(STRINGS /etc/os-release Q_CODENAME REGEX "^VERSION_CODENAME=")
endif()
if(Q_CODENAME MATCHES "bookworm" AND NOT CMAKE_CROSSCOMPILING)
    set(Q_CARRY_DEFAULT ON)
else()
    set(Q_CARRY_DEFAULT OFF)
endif()
option(Q_CARRY_LIBRARIES "install libraft and libyyjson beside the programs" ${Q_CARRY_DEFAULT})

set(programs quorated quoratectl)
if(Q_CARRY_LIBRARIES)
    # Whatever the prefix is: the way from one folder to the other stays.
    file(RELATIVE_PATH carried /${CMAKE_INSTALL_BINDIR} /lib/quorate)
    set_target_properties(${programs} PROPERTIES INSTALL_RPATH "$ORIGIN/${carried}")
    install(TARGETS ${programs} RUNTIME_DEPENDENCY_SET carried
            RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR})
    install(RUNTIME_DEPENDENCY_SET carried
            PRE_INCLUDE_REGEXES "^lib(raft|yyjson)[.]" PRE_EXCLUDE_REGEXES "."
            LIBRARY DESTINATION lib/quorate)
else()
    install(TARGETS ${programs} RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR})
endif()

# The pages end with what the program itself says of its options: they cannot fall behind.
set(pages "")
set(emulator "")
foreach(word IN LISTS CMAKE_CROSSCOMPILING_EMULATOR)
    string(APPEND emulator "${word}$<SEMICOLON>")
endforeach()
foreach(page quorated.8 quoratectl.1)
    string(REGEX REPLACE "[.].*" "" program ${page})
    set(source ${PROJECT_SOURCE_DIR}/packaging/man/${page}.in)
    add_custom_command(
        OUTPUT ${PROJECT_BINARY_DIR}/man/${page}
        COMMAND ${CMAKE_COMMAND} -D "PROGRAM=${emulator}$<TARGET_FILE:${program}>" -D VERSION=${Q_VERSION}
                -D SOURCE=${source} -D TO=${PROJECT_BINARY_DIR}/man/${page}
                -P ${PROJECT_SOURCE_DIR}/cmake/ManPage.cmake
        DEPENDS ${program} ${source} ${PROJECT_SOURCE_DIR}/cmake/ManPage.cmake
        VERBATIM)
    list(APPEND pages ${PROJECT_BINARY_DIR}/man/${page})
endforeach()
add_custom_target(man ALL DEPENDS ${pages})
install(FILES ${PROJECT_BINARY_DIR}/man/quorated.8 DESTINATION ${CMAKE_INSTALL_MANDIR}/man8)
install(FILES ${PROJECT_BINARY_DIR}/man/quoratectl.1 DESTINATION ${CMAKE_INSTALL_MANDIR}/man1)

# Completion, by whatever shells `quoratectl completion SHELL` knows.
foreach(shell IN ITEMS bash zsh fish)
    set(bash_file bash-completion/completions/quoratectl)
    set(zsh_file zsh/vendor-completions/_quoratectl)
    set(fish_file fish/vendor_completions.d/quoratectl.fish)
    cmake_path(GET ${shell}_file PARENT_PATH folder)
    cmake_path(GET ${shell}_file FILENAME file)
    install(CODE "
        execute_process(COMMAND ${emulator}$<TARGET_FILE:quoratectl> completion ${shell} RESULT_VARIABLE result
                        OUTPUT_FILE ${PROJECT_BINARY_DIR}/${file} ERROR_QUIET)
        if(result EQUAL 0)
            file(INSTALL ${PROJECT_BINARY_DIR}/${file}
                 DESTINATION \"\${CMAKE_INSTALL_PREFIX}/${CMAKE_INSTALL_DATADIR}/${folder}\")
        endif()")
endforeach()

install(PROGRAMS packaging/certify DESTINATION ${CMAKE_INSTALL_DATADIR}/quorate)
install(FILES packaging/quorated.yaml DESTINATION ${CMAKE_INSTALL_DATADIR}/quorate)
install(FILES packaging/observe/rules.yml packaging/observe/grafana.json
        DESTINATION ${CMAKE_INSTALL_DATADIR}/quorate/observe)
install(FILES README.md CHANGELOG.md LICENSE NOTICE SECURITY.md llms.txt DESTINATION ${CMAKE_INSTALL_DOCDIR})
foreach(folder ansible packaging) # The manual links to their pages.
    install(FILES ${folder}/README.md DESTINATION ${CMAKE_INSTALL_DOCDIR}/${folder})
endforeach()
if(Q_PORTABLE)
    install(FILES ${PROJECT_BINARY_DIR}/THIRD-PARTY-LICENSES ${PROJECT_BINARY_DIR}/sbom.cdx.json
            DESTINATION ${CMAKE_INSTALL_DOCDIR})
endif()
install(DIRECTORY docs DESTINATION ${CMAKE_INSTALL_DOCDIR} FILES_MATCHING PATTERN "*.md" PATTERN "*.png")
install(FILES packaging/sysusers.conf DESTINATION lib/sysusers.d RENAME quorate.conf)
# Its path is known when it is installed, not before: --prefix may say another one.
install(CODE "
    set(bindir \"\${CMAKE_INSTALL_PREFIX}/${CMAKE_INSTALL_BINDIR}\")
    configure_file(${PROJECT_SOURCE_DIR}/packaging/quorated.service.in
                   ${PROJECT_BINARY_DIR}/quorated.service @ONLY)")
install(FILES ${PROJECT_BINARY_DIR}/quorated.service DESTINATION lib/systemd/system)
