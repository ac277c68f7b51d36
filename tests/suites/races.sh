#!/usr/bin/env bash
# Runs a command that uses the thread sanitizer's build. A report is a failure, even if the tests pass.
#
#   tests/suites/races.sh COMMAND...
set -uo pipefail
reports=$(mktemp -d)
trap 'rm -rf "$reports"' EXIT

TSAN_OPTIONS="exitcode=0 log_path=$reports/report suppressions=${QUORATE_ROOT:?}/tests/suites/races.supp" "$@"
code=$?
# libuv closes descriptors with a raw system call, and opendir() and openat() are not intercepted. The sanitizer therefore
# takes a reused descriptor number for a race, so its reports about descriptors are ignored. So is their count at the exit.
found=$(find "$reports" -type f -exec awk -v RS='==================\n' \
    'NF > 0 && !/Location is file descriptor|^ThreadSanitizer: reported [0-9]+ warnings\n$/' {} +)
if [ -n "$found" ]; then
    echo "FAILED: the thread sanitizer reported a data race"
    head -n 160 <<<"$found"
    exit 1
fi
exit $code
