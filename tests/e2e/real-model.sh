#!/usr/bin/env bash
# Tests the official SDKs through the gateway against a server that runs a real language model.
#
#   tests/e2e/real-model.sh              runs SmolLM2-135M-Instruct with `transformers serve` on the local CPU
#   QUORATE_REAL_MODEL=http://127.0.0.1:8000 QUORATE_REAL_MODEL_NAME=NAME tests/e2e/real-model.sh    uses a running server
#
# The first run downloads several GB into build/real-model. If that fails, the script reports a skip and exits with 0.
set -eu
root=$(cd "$(dirname "$0")/../.." && pwd)
home=$root/build/real-model
server=""
trap '[ -z "$server" ] || kill "$server"' EXIT

skip() {
    echo "SKIP $1"
    echo "0 passed, 0 failed, 1 skipped"
    exit 0
}

start_server() {
    export QUORATE_REAL_MODEL_NAME=HuggingFaceTB/SmolLM2-135M-Instruct
    local port
    if [ ! -x "$home/bin/transformers" ]; then
        python3 -m venv "$home" || skip "there is no python3-venv"
        "$home/bin/pip" install --quiet 'transformers[serving]' torch || skip "PyPI cannot be reached"
    fi
    port=$("$home/bin/python" -c 'import socket; s = socket.create_server(("127.0.0.1", 0)); print(s.getsockname()[1])')
    # Use one thread: the server's threads busy-wait, which is slow on a shared machine.
    OMP_NUM_THREADS=1 "$home/bin/transformers" serve "$QUORATE_REAL_MODEL_NAME" --host 127.0.0.1 --port "$port" --device cpu \
        >"$home/server.log" 2>&1 &
    server=$!
    export QUORATE_REAL_MODEL=http://127.0.0.1:$port
    until curl --silent --fail --output /dev/null "$QUORATE_REAL_MODEL/health"; do
        if ! kill -0 "$server" 2>/dev/null; then
            server=""
            tail -n 5 "$home/server.log"
            skip "the model cannot be served"
        fi
        sleep 1
    done
}

[ -n "${QUORATE_REAL_MODEL:-}" ] || start_server
"$root/tests/e2e/run" real-model.test.mjs
