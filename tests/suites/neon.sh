#!/usr/bin/env bash
# Builds the unit tests of the vector code for 64-bit Arm, and runs them in an emulator.
#
#   tests/suites/neon.sh
set -euo pipefail
cd "${QUORATE_ROOT:?}"
PATH=$(script/toolchain arm64)
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT

build() {
    aarch64-linux-gnu-gcc -std=gnu23 -O2 -static -I. -Wall -Wextra -Wconversion -Werror -D_GNU_SOURCE \
        -ffunction-sections -Wl,--gc-sections "$@"
}
build -o "$dir/nh" base/keys/nh.c tests/unit/base/test_nh.c
build -o "$dir/jsonvec" base/{buf,clock,err,log,mem,slice,sm}.c base/reclaim/reclaim.c base/os/linux.c base/body/jsonscan*.c \
    base/body/{data,jsonvec*}.c tests/unit/base_http/test_jsonvec.c
qemu-aarch64 "$dir/nh" | grep '^NH: 2 of 2 '
results=$(qemu-aarch64 "$dir/jsonvec") || true
echo "$results"
grep -qx 'NEON: ok' <<<"$results"
echo "2 passed, 0 failed"
