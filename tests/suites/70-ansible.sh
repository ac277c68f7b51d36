#!/usr/bin/env bash
# timeout: 1500
# The playbooks of ansible/, on three nodes of this machine.
set -uo pipefail
: "${QUORATE_ROOT:?}" "${QUORATE_BUILD:?}"
"$QUORATE_ROOT/script/prove-ansible" --bin "$QUORATE_BUILD/bin"
code=$?
if [ $code = 77 ]; then
    echo "0 passed, 0 failed, 1 skipped"
    exit 0
fi
exit $code
