#!/usr/bin/env bash
# Records in ClickHouse, against its engine from PyPI.
# timeout: 600
set -uo pipefail
. "$QUORATE_ROOT/tests/e2e/lib/run.sh"
need_packages
home=$QUORATE_ROOT/build/chdb
if python3 -m venv "$home" && timeout 300 "$home/bin/pip" install --quiet --no-deps --only-binary :all: chdb-core==26.9.0; then
    export QUORATE_CHDB_PYTHON=$home/bin/python
else
    echo "chdb cannot be installed from PyPI: the tests that need it are skipped"
fi
run_node_tests clickhouse.test.mjs
