#!/usr/bin/env bash
# Runs a command with the programs of the thread sanitizer's build. Any report is a failure, even if the tests pass.
#
#   tests/suites/races.sh COMMAND...
set -uo pipefail
reports=$(mktemp -d)
trap 'rm -rf "$reports"' EXIT

QUORATE_BUILD=${QUORATE_ROOT:?}/build/tsan TSAN_OPTIONS="log_path=$reports/report suppressions=$QUORATE_ROOT/tests/suites/races.supp" "$@"
code=$?
if [ -n "$(ls "$reports")" ]; then
    echo "FAILED: the thread sanitizer reported a data race"
    head -n 80 "$reports"/*
    exit 1
fi
exit $code
