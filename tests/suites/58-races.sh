#!/usr/bin/env bash
# timeout: 1200
# The thread sanitizer: the unit tests of what runs on several threads, and a cluster that is operated and whose
# providers misbehave; every call of the admin API. Whatever it reports is a failure, even if the tests pass.
set -uo pipefail
. "$(dirname "$0")/../e2e/lib/run.sh"
build=$QUORATE_ROOT/build/tsan reports=${TMPDIR:-/tmp}/races
units=(net_loop net_tls net_dial upstream_main_path gov_slot gov_health)
cd "$QUORATE_ROOT" || exit 1
mkdir -p "$build" "$reports"

if ! { cmake --preset tsan && cmake --build --preset tsan -j2 --target quorated quoratectl "${units[@]/#/test_}"; } >"$build/races.log" 2>&1; then
    tail -n 40 "$build/races.log"
    echo "0 passed, 1 failed"
    exit 1
fi
export TSAN_OPTIONS="log_path=$reports/report" QUORATED=$build/bin/quorated QUORATECTL=$build/bin/quoratectl
passed=0 failed=0
for unit in "${units[@]}"; do
    if ctest --test-dir "$build" -R "^$unit\$" --no-tests=error --output-on-failure; then passed=$((passed + 1)); else failed=$((failed + 1)); fi
done
skipped=0
for out in "$(run_node_tests operate.test.mjs faults.test.mjs)" "$(need_packages && run_node_tests rights.test.mjs)"; do
    printf '%s\n' "$out"
    read -ra counts <<<"$(tail -n 1 <<<"$out" | tr -c '0-9\n' ' ')"
    passed=$((passed + counts[0])) failed=$((failed + counts[1])) skipped=$((skipped + ${counts[2]:-0}))
done
races=$(find "$reports" -type f | wc -l)
find "$reports" -type f -exec head -n 80 {} +
echo "races reported: $races"
failed=$((failed + races))
echo "$passed passed, $failed failed, $skipped skipped"
[ "$failed" = 0 ]
