#!/usr/bin/env bash
# timeout: 1200
# What a request costs in instructions, held to the stored figures by the release build.
set -uo pipefail
cd "$QUORATE_ROOT" && env -u QUORATED script/gate
