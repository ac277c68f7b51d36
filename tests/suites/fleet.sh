#!/usr/bin/env bash
# Runs the simulator with 5 gateways, and with 50 of which CHURN are replaced. Ten times the gateways may cause at most ten
# times the traffic. CPU times vary with the machine's load, so their ratios are printed but not judged.
# The simulator itself checks the budget, and what the gateways leave behind.
#
#   tests/suites/fleet.sh CHURN
set -euo pipefail
cd "${QUORATE_ROOT:-$(dirname "$0")/../..}"
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT

script/sim --fleet 5 | tee "$dir/few"
script/sim --fleet 50 --churn "$1" | tee "$dir/many"

awk -F ': ' '
    { name = $1; sub(/^after the churn, /, "", name) }
    name !~ /CPU|^Raft log|^between servers|^sent by the leader|^relayed to one gateway/ { next }
    FILENAME ~ /few$/ { few[name] = $2; next }
    /CPU/ { printf "%s: %.1f times as much\n", $1, $2 / few[name]; next }
    {
        ratio = $2 / few[name]
        printf "%s: %.1f times as much%s\n", $1, ratio, (ratio <= 10 ? "" : ", FAILED")
        if (ratio <= 10) passed++; else failed++
    }
    END { printf "%d passed, %d failed\n", passed, failed; exit failed > 0 || passed == 0 }
' "$dir/few" "$dir/many"
