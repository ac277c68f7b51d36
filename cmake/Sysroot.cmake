# A toolchain file for a root that script/sysroot made: -DQ_SYSROOT=build/sysroot-ARCH/root -DQ_ARCH=amd64|arm64.
list(APPEND CMAKE_TRY_COMPILE_PLATFORM_VARIABLES Q_SYSROOT Q_ARCH)
set(CMAKE_SYSTEM_NAME Linux)
if(Q_ARCH STREQUAL "arm64")
    set(CMAKE_SYSTEM_PROCESSOR aarch64)
else()
    set(CMAKE_SYSTEM_PROCESSOR x86_64)
endif()
set(triple ${CMAKE_SYSTEM_PROCESSOR}-linux-gnu)
set(libraries ${Q_SYSROOT}/usr/lib/${triple})
set(CMAKE_C_COMPILER ${triple}-gcc)
set(CMAKE_SYSROOT ${Q_SYSROOT})
set(CMAKE_FIND_ROOT_PATH_MODE_PROGRAM NEVER)
set(CMAKE_FIND_ROOT_PATH_MODE_LIBRARY ONLY)
set(CMAKE_FIND_ROOT_PATH_MODE_INCLUDE ONLY)
set(CMAKE_FIND_ROOT_PATH_MODE_PACKAGE ONLY)
set(ENV{PKG_CONFIG_SYSROOT_DIR} ${Q_SYSROOT})
set(ENV{PKG_CONFIG_LIBDIR} ${libraries}/pkgconfig:${Q_SYSROOT}/usr/share/pkgconfig)
if(NOT CMAKE_SYSTEM_PROCESSOR STREQUAL CMAKE_HOST_SYSTEM_PROCESSOR)
    set(CMAKE_CROSSCOMPILING_EMULATOR qemu-${CMAKE_SYSTEM_PROCESSOR} -L ${Q_SYSROOT})
endif()

# Debian's cross compilers search their own C library before the sysroot. The prefix map keeps the
# checkout's path out of the programs.
cmake_path(GET CMAKE_CURRENT_LIST_DIR PARENT_PATH checkout)
set(CMAKE_C_FLAGS_INIT "-isystem ${Q_SYSROOT}/usr/include/${triple} -isystem ${Q_SYSROOT}/usr/include \
-ffile-prefix-map=${checkout}/=")
set(CMAKE_EXE_LINKER_FLAGS_INIT "-B${Q_SYSROOT}/usr/lib/gcc/${triple}/14 -B${libraries} -Wl,-rpath-link,${libraries}")
