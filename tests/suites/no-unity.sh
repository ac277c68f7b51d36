#!/usr/bin/env bash
# Compiles every file by itself, tests and benchmarks included, with the warnings of a release. A unity build hides a
# missing include, and the build of script/test lacks the warnings that need -O2.
set -euo pipefail
cd "${QUORATE_ROOT:-$(dirname "$0")/../..}"

cmake --preset dev -B build/no-unity -DQ_UNITY=OFF -DQ_OPTIMIZE=-O2 -DQ_DEBUG_INFO=-g0
cmake --build build/no-unity -j"$(nproc)" -- -k 0
cc -O2 -Wall -Werror -shared -fPIC -o build/no-unity/stall_probe.so tests/bench/stall_probe.c
