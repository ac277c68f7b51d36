#!/usr/bin/env bash
# Builds the vector code for 64-bit Arm and runs its unit tests in an emulator.
set -euo pipefail
if ! command -v aarch64-linux-gnu-gcc >/dev/null || ! command -v qemu-aarch64 >/dev/null; then
    echo "this needs the packages gcc-aarch64-linux-gnu, libc6-dev-arm64-cross and qemu-user"
    echo "0 passed, 0 failed, 1 skipped"
    exit 0
fi
cd "${QUORATE_ROOT:?}"
program=${TMPDIR:-/tmp}/test_nh
aarch64-linux-gnu-gcc -std=gnu11 -O2 -static -I. -Wall -Wextra -Wconversion -Werror -o "$program" \
    base/nh.c tests/unit/base/test_nh.c
qemu-aarch64 "$program" | grep '^NH: 2 of 2 '
program=${TMPDIR:-/tmp}/test_jsonvec
aarch64-linux-gnu-gcc -std=gnu11 -O2 -static -I. -Wall -Wextra -Wconversion -Werror -o "$program" \
    -D_GNU_SOURCE -ffunction-sections -Wl,--gc-sections base/{buf,clock,err,log,mem,slice,sm}.c \
    base/reclaim/reclaim.c base/http/jsonscan*.c base/http/jsonvec*.c tests/unit/base_http/test_jsonvec.c
results=$(qemu-aarch64 "$program") || true
echo "$results"
grep -qx 'NEON: ok' <<<"$results"
