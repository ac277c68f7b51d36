#!/usr/bin/env bash
# timeout: 1200
# What clients and operators are told, by real clusters: about budgets, about the files that they write.
set -uo pipefail
. "$(dirname "$0")/../e2e/lib/run.sh"
run_node_tests surface.test.mjs files.test.mjs routes.test.mjs cache.test.mjs cachedisk.test.mjs confirm.test.mjs flights.test.mjs similar.test.mjs guardrails.test.mjs outside.test.mjs prompts.test.mjs sizes.test.mjs
