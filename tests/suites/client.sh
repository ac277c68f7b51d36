#!/usr/bin/env bash
# Builds quoratectl alone: for this machine, and with zig for musl, macOS and FreeBSD.
#
# The other systems' builds are not run. They use those systems' own C headers and symbols, but stand-ins for the eight
# libraries, so they show that quoratectl calls nothing that the system lacks.
set -euo pipefail
cd "$(dirname "$0")/../.."
tests/e2e/install pip zig ziglang
out=$PWD/build/client-only
zig=$(echo "$PWD"/build/python-zig/lib/*/site-packages/ziglang/zig)
export ZIG_GLOBAL_CACHE_DIR=$out/zig-cache

build() { # name, CMake option...
    cmake -G Ninja -S . -B "$out/$1" -DQ_OPTIMIZE=-O0 "${@:2}" >/dev/null
    cmake --build "$out/$1" -j"$(nproc)" -- -k 0
}

build native -DQ_CLIENT_ONLY=ON
cmake --install "$out/native" --prefix "$out/prefix"
"$out/prefix/bin/quoratectl" version
if grep -E 'Q_(rocksdb|raft|uv|hs)_' "$out/native/CMakeCache.txt"; then
    echo "FAILED: it looks for the daemon's libraries" && exit 1
fi

mkdir -p "$out/include"
cp -r /usr/include/{openssl,msgpack,unistring,{msgpack,unistr,unitypes,uniwidth,yaml,yyjson,zconf,zlib,zstd,zstd_errors}.h} "/usr/include/$(uname -m)-linux-gnu"/{curl,openssl} "$out/include"
nm -D -u "$out/native/bin/quoratectl" | awk '$2 !~ /@GLIBC|^_/ { sub(/@.*/, "", $2); print "void " $2 "(void) {}" }' >"$out/libraries.c"

cross() { # zig's target, CMake's system, CMake option...
    local tools=$out/$1-tools tool module
    mkdir -p "$tools"
    printf '#!/bin/sh\nexec "%s" cc -target %s -fno-sanitize=undefined -g0 -Werror=implicit-function-declaration "$@"\n' \
        "$zig" "$1" >"$tools/cc"
    for tool in ar ranlib; do printf '#!/bin/sh\nexec "%s" %s "$@"\n' "$zig" $tool >"$tools/$tool"; done
    chmod +x "$tools"/{cc,ar,ranlib}
    "$tools/cc" -c -o "$tools/libraries.o" "$out/libraries.c"
    "$tools/ar" rcs "$tools/libstandin.a" "$tools/libraries.o"
    for module in openssl msgpack-c libzstd yyjson yaml-0.1 libcurl zlib; do
        printf 'Name: %s\nDescription: stand-in\nVersion: 3\nCflags: -I%s\nLibs: -L%s -lstandin\n' \
            $module "$out/include" "$tools" >"$tools/$module.pc"
    done
    PKG_CONFIG_LIBDIR=$tools build "$1" -DCMAKE_SYSTEM_NAME="$2" -DCMAKE_C_COMPILER="$tools/cc" -DCMAKE_AR="$tools/ar" \
        -DCMAKE_RANLIB="$tools/ranlib" -DQ_yyjson_ARCHIVE="$tools/libstandin.a" \
        -DQ_unistring_LIBRARY="$tools/libstandin.a" -DQ_unistring_INCLUDE="$out/include" "${@:3}"
}
cross aarch64-macos Darwin -DCMAKE_INSTALL_NAME_TOOL=/bin/true
cross x86_64-linux-musl Linux -DQ_CLIENT_ONLY=ON
cross x86_64-freebsd FreeBSD
