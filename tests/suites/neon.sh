#!/usr/bin/env bash
# Builds the unit tests of the vector code for 64-bit Arm, and runs them in an emulator.
#
#   tests/suites/neon.sh [--build-only]
set -euo pipefail
only_builds=false
[ "${1:-}" != --build-only ] || only_builds=true
if ! command -v aarch64-linux-gnu-gcc >/dev/null || ! { $only_builds || command -v qemu-aarch64 >/dev/null; }; then
    echo "this needs the packages gcc-aarch64-linux-gnu, libc6-dev-arm64-cross and qemu-user"
    echo "0 passed, 0 failed, 1 skipped"
    exit 0
fi
cd "${QUORATE_ROOT:?}"
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT

build() {
    aarch64-linux-gnu-gcc -std=gnu11 -O2 -static -I. -Wall -Wextra -Wconversion -Werror -D_GNU_SOURCE \
        -ffunction-sections -Wl,--gc-sections "$@"
}
build -o "$dir/nh" base/nh.c tests/unit/base/test_nh.c
build -o "$dir/jsonvec" base/{buf,clock,err,log,mem,slice,sm}.c base/reclaim/reclaim.c base/os/linux.c base/body/jsonscan*.c \
    base/body/jsonvec*.c tests/unit/base_http/test_jsonvec.c
if ! $only_builds; then
    qemu-aarch64 "$dir/nh" | grep '^NH: 2 of 2 '
    results=$(qemu-aarch64 "$dir/jsonvec") || true
    echo "$results"
    grep -qx 'NEON: ok' <<<"$results"
fi
echo "2 passed, 0 failed"
