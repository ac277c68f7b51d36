# For the suites: runs node's tests and ends with the line that script/test reads.
: "${QUORATE_ROOT:?}" "${QUORATE_BUILD:?}"
export QUORATED=$QUORATE_BUILD/bin/quorated QUORATECTL=$QUORATE_BUILD/bin/quoratectl

# The SDKs and Node 22 of tests/e2e/package-lock.json, installed once for all suites. Without a way
# to get them the suite counts as skipped.
need_packages() {
    local lock=package-lock.json stamp=node_modules/.installed-lock
    cd "$QUORATE_ROOT/tests/e2e" || exit 1
    if ! cmp -s "$lock" "$stamp"; then
        if ! timeout 300 npm ci --no-audit --no-fund --loglevel=error; then
            echo "the SDKs cannot be installed from npm: skipped"
            echo "0 passed, 0 failed, 1 skipped"
            exit 0
        fi
        cp "$lock" "$stamp"
    fi
    export NODE="$QUORATE_ROOT/tests/e2e/node_modules/node/bin/node"
}

run_node_tests() { # FILE...
    local out passed failed skipped rc
    out=$(mktemp)
    # Printed as it comes: a suite that is ended for its time still tells how far it came.
    (cd "$QUORATE_ROOT/tests/e2e" && "${NODE:-node}" --test --test-reporter=tap "$@") 2>&1 | tee "$out"
    rc=${PIPESTATUS[0]}
    passed=$(sed -n 's/^# pass \([0-9]*\)$/\1/p' "$out" | tail -n 1)
    failed=$(sed -n 's/^# fail \([0-9]*\)$/\1/p' "$out" | tail -n 1)
    skipped=$(sed -n 's/^# skipped \([0-9]*\)$/\1/p' "$out" | tail -n 1)
    rm -f "$out"
    if [ -z "$passed" ]; then
        echo "0 passed, 1 failed"
        exit 1
    fi
    if [ "$rc" -ne 0 ] && [ "${failed:-0}" -eq 0 ]; then failed=1; fi
    echo "$passed passed, ${failed:-0} failed, ${skipped:-0} skipped"
    [ "${failed:-0}" -eq 0 ]
}
