#!/usr/bin/env bash
# timeout: 600
# Routes in routes, providers that fail, clients of other gateways.
set -uo pipefail
. "$(dirname "$0")/../e2e/lib/run.sh"
need_packages
run_node_tests routing.test.mjs failover.test.mjs byok.test.mjs together.test.mjs habits.test.mjs
