#!/usr/bin/env bash
# Puts a server with a real language model behind the gateway, and the official SDKs before it.
#
#   tests/e2e/real-model.sh              SmolLM2-135M-Instruct in `transformers serve`, on this machine's processor
#   QUORATE_REAL_MODEL=http://127.0.0.1:8000 QUORATE_REAL_MODEL_NAME=NAME tests/e2e/real-model.sh    a server that runs
#
# The first run fetches some GB into build/real-model. Ends with 0 also when that cannot be had, and says so.
set -eu
root=$(cd "$(dirname "$0")/../.." && pwd)
home=$root/build/real-model
server=""
trap '[ -z "$server" ] || kill "$server"' EXIT

skip() {
    echo "$1: skipped"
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
    # Its threads wait by spinning: more than one are slow beside anything else.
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
