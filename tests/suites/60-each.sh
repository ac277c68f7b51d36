#!/usr/bin/env bash
# timeout: 300
# A budget or limit for every value, by a real cluster.
set -uo pipefail
. "$(dirname "$0")/../e2e/lib/run.sh"
run_node_tests each.test.mjs
