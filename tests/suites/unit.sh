#!/usr/bin/env bash
# Runs ctest in QUORATE_BUILD. It hides the output of a test that passes, so this also prints what cmocka skipped.
#
#   tests/suites/unit.sh [CTEST OPTION]...
set -uo pipefail
results=$(mktemp)
trap 'rm -f "$results"' EXIT

ctest --test-dir "${QUORATE_BUILD:?}" --output-on-failure --no-tests=error --output-junit "$results" \
    --test-output-size-passed 1000000 "$@"
code=$?
grep -aoE 'SKIP .*|\[  SKIPPED \] .*[0-9]+ test\(s\)' "$results"
exit $code
