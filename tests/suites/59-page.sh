#!/usr/bin/env bash
# timeout: 900
# The page at /ui/ in a real browser, and quoratectl top.
set -uo pipefail
. "$(dirname "$0")/../e2e/lib/run.sh"
need_packages
run_node_tests page.test.mjs watch.test.mjs login.test.mjs rights.test.mjs prompts-page.test.mjs
