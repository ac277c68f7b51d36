#!/usr/bin/env bash
# Seeded faults on a cluster of real processes (tests/chaos/README.md). SEED chooses their order, victims and durations.
#
#   nemesis.sh faults    each kind of stall, clock step, partition and lost copy once, among crashes
#   nemesis.sh plants    a fault planted in the product must fail the round that is meant to find it
#   nemesis.sh upgrade   a rolling upgrade from the latest release, and a rollback to it, under load
set -uo pipefail
cd "${QUORATE_ROOT:?}" || exit 1
export QUORATED=${QUORATED:-${QUORATE_BUILD:?}/bin/quorated}

chaos() { python3 tests/chaos/chaos.py --each 1 --seed "${SEED:-1}" "$@"; }

passed=0 failed=0 skipped=0
plant() { # NAME FAULT EXPECTED-VIOLATION
    local dir output
    dir=$(mktemp -d)
    output=$(QUORATE_PLANT=$1 chaos --only "$2" --dir "$dir/run" 2>&1)
    rm -rf "$dir"
    if grep -E -- "$3" <<<"$output"; then
        echo "ok   $1 is found by \"$2\""
        passed=$((passed + 1))
    elif grep '^SKIP' <<<"$output"; then
        skipped=$((skipped + 1))
    else
        printf '%s\nFAIL %s is not found by "%s"\n' "$output" "$1" "$2"
        failed=$((failed + 1))
    fi
}

case ${1:-} in
faults)
    chaos --only frozen --only 'slow syncs' --only 'log reader' --only descriptors --only 'clock step' --only 'older disk' \
        --only 'lost disk' --only damaged --only 'cut off' --only 'leader is' --only 'one link' --only kill --only 'pause leader' \
        --only 'disk full' --only 'disk nearly full'
    ;;
plants)
    plant stall_ignored 'disk frozen, leader' 'the other nodes accept .*: not within'
    plant expire_by_local_clock 'clock step ahead, leader' 'are lost'
    plant expiry_returns 'cut off until fenced' 'charged only'
    echo "$passed passed, $failed failed, $skipped skipped"
    [ "$failed" = 0 ]
    ;;
upgrade)
    chaos --only upgrade --previous "${QUORATE_PREVIOUS:-build/released-latest/bin}/quorated"
    ;;
*)
    echo "usage: $0 faults|plants|upgrade" >&2
    exit 2
    ;;
esac
