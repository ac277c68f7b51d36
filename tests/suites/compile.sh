#!/usr/bin/env bash
# Compiles the C code that no other quick step builds in the same way, so that it cannot rot.
#
#   compile.sh bench   the benchmarks with a release's warnings; it follows `script/sim`, whose build it shares
#   compile.sh fuzz    the libFuzzer preset: every harness is compiled, and one is linked and run
set -euo pipefail
cd "${QUORATE_ROOT:-$(dirname "$0")/../..}"

objects() { # BUILD FOLDER-PATTERN
    ninja -C "$1" -t targets all | sed -nE "s,^(tests/($2)/.*\.o): .*,\1,p"
}

case ${1:-} in
bench)
    objects build/sim 'bench|last100' | grep -v '/__/sim/' | xargs ninja -C build/sim -j"$(nproc)"
    cc -O2 -Wall -Werror -shared -fPIC -o build/sim/stall_probe.so tests/bench/stall_probe.c
    ;;
fuzz)
    # The step `fuzz` links and runs every harness with GCC. Optimization would double the time here, and show nothing.
    cmake --preset fuzz -B build/fuzz-check -DQ_STRICT=ON '-DQ_DEBUG_INFO=-g0;-O0'
    objects build/fuzz-check fuzz | xargs ninja -C build/fuzz-check -j"$(nproc)" fuzz_jsonscan
    build/fuzz-check/fuzz/fuzz_jsonscan -seed=1 -runs=1000 -artifact_prefix=build/fuzz-check/
    ;;
*)
    echo "usage: $0 bench|fuzz" >&2
    exit 2
    ;;
esac
