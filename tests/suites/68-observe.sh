#!/usr/bin/env bash
# What becomes of requests is recorded, on every node; applications send their own traces.
# timeout: 600
set -uo pipefail
. "$QUORATE_ROOT/tests/e2e/lib/run.sh"
need_packages
run_node_tests records.test.mjs spans.test.mjs told.test.mjs metrics.test.mjs evaluate.test.mjs telemetry.test.mjs
