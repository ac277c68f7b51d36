#!/usr/bin/env bash
# Runs the simulator on the seeds 1..LAST. To check that it is deterministic, runs the first REPEATED of them again and
# compares the traces. The remaining arguments go to the first run.
#
#   tests/suites/sim.sh LAST REPEATED [OPTION]...
set -uo pipefail
cd "${QUORATE_ROOT:-$(dirname "$0")/../..}" || exit 1
last=$1 repeated=$2
shift 2
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT

script/sim --seeds "1..$last" --jobs "$(nproc)" --traces "$@" >"$dir/first" 2>"$dir/err"
grep -av '^[0-9]* passed' "$dir/first"
tail -n 20 "$dir/err"
read -r passed failed < <(sed -n 's/^\([0-9]*\) passed, \([0-9]*\) failed$/\1 \2/p' "$dir/first")
: "${passed:=0}" "${failed:=1}"

script/sim --seeds "1..$repeated" --jobs "$(nproc)" --traces --quiet 2>"$dir/err" | grep -a '^seed' >"$dir/again"
if [ "$(grep -acxFf "$dir/again" "$dir/first")" = "$repeated" ]; then
    passed=$((passed + 1))
else
    echo "FAILED: the same seeds gave different traces"
    failed=$((failed + 1))
fi
echo "$passed passed, $failed failed"
[ "$failed" = 0 ]
