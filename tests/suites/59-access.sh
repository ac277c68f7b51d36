#!/usr/bin/env bash
# timeout: 600
# Who may, and who did, by real clusters: admin tokens, the audit log, keys, a second cluster, what providers are asked with.
set -uo pipefail
. "$(dirname "$0")/../e2e/lib/run.sh"
run_node_tests audit.test.mjs keys.test.mjs export.test.mjs credentials.test.mjs identities.test.mjs providers.test.mjs recorded.test.mjs
