#!/usr/bin/env bash
# timeout: 1800
# Whole nodes under simulated time: as many seeds as two cores play in five minutes; then some of them
# again, whose traces must be the same; then each planted fault, in a seed that finds it. Every kind of
# fault happens at least 300 times, or the run fails; `script/sim --seeds 1..1200 --each 1000` is longer.
set -uo pipefail
cd "${QUORATE_ROOT:-$(dirname "$0")/../..}" || exit 1
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT

jobs=$(nproc)
script/sim --seeds 1..450 --each 300 --jobs "$jobs" >"$dir/seeds" 2>"$dir/err"
grep -av '^[0-9]* passed' "$dir/seeds"
tail -n 20 "$dir/err"
read -r passed failed < <(sed -n 's/^\([0-9]*\) passed, \([0-9]*\) failed$/\1 \2/p' "$dir/seeds")
: "${passed:=0}" "${failed:=1}"

for run in 1 2; do
    script/sim --seeds 1..10 --jobs "$jobs" --traces --quiet 2>"$dir/err" | grep -a '^seed' | sort >"$dir/$run"
done
if [ -s "$dir/1" ] && cmp "$dir/1" "$dir/2"; then
    passed=$((passed + 1))
else
    echo "the same seeds gave other traces"
    failed=$((failed + 1))
fi
script/sim --plants-again >"$dir/plants" 2>&1
cat "$dir/plants"
read -r found missed < <(sed -n 's/^\([0-9]*\) passed, \([0-9]*\) failed$/\1 \2/p' "$dir/plants")
passed=$((passed + ${found:-0}))
failed=$((failed + ${missed:-1}))
echo "$passed passed, $failed failed"
[ "$failed" = 0 ]
