#!/usr/bin/env bash
# Tests the official SDKs through the gateway against a server that runs a real language model.
#
#   script/test --only real-model        downloads several GB, and runs SmolLM2-135M-Instruct with llama.cpp and `transformers serve`
#   QUORATE_REAL_MODEL=http://127.0.0.1:8000 QUORATE_REAL_MODEL_NAME=NAME tests/e2e/real-model.sh    uses a running server
set -eu
root=$(cd "$(dirname "$0")/../.." && pwd)
home=$root/build/python-transformers
server=""
trap '[ -z "$server" ] || kill "$server"' EXIT

start_server() {
    export QUORATE_REAL_MODEL_NAME=HuggingFaceTB/SmolLM2-135M-Instruct
    export HF_HUB_CACHE=$home/models HF_HUB_OFFLINE=1 HF_HUB_DISABLE_TELEMETRY=1 HF_HUB_DISABLE_UPDATE_CHECK=1
    local port
    port=$("$home/bin/python" -c 'import socket; s = socket.create_server(("127.0.0.1", 0)); print(s.getsockname()[1])')
    # Use one thread: the server's threads busy-wait, which is slow on a shared machine.
    OMP_NUM_THREADS=1 "$home/bin/transformers" serve "$QUORATE_REAL_MODEL_NAME" --host 127.0.0.1 --port "$port" --device cpu \
        >"$home/server.log" 2>&1 &
    server=$!
    export QUORATE_REAL_MODEL=http://127.0.0.1:$port
    until curl --silent --fail --output /dev/null "$QUORATE_REAL_MODEL/health"; do
        if ! kill -0 "$server" 2>/dev/null; then
            server=""
            tail -n 20 "$home/server.log"
            exit 1
        fi
        sleep 1
    done
}

if [ -z "${QUORATE_REAL_MODEL:-}" ]; then
    "$root/tests/e2e/run" real-choices.test.mjs
    start_server
fi
"$root/tests/e2e/run" real-model.test.mjs
