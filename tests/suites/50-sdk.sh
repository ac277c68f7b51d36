#!/usr/bin/env bash
# timeout: 600
# The official SDKs against a real cluster, in Node and in a browser.
set -uo pipefail
. "$(dirname "$0")/../e2e/lib/run.sh"
need_packages
run_node_tests sdk.test.mjs media.test.mjs kept.test.mjs jobs.test.mjs realtime.test.mjs import.test.mjs prices.test.mjs translate.test.mjs responses.test.mjs compatibility.test.mjs cors.test.mjs gemini.test.mjs \
    bedrock.test.mjs websocket.test.mjs portkey.test.mjs bad-input.test.mjs forms.test.mjs counts.test.mjs accounts.test.mjs
