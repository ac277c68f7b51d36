#!/usr/bin/env bash
# Injects seven kinds of fault, once each, into a real cluster. script/chaos runs all kinds, for longer.
set -uo pipefail
QUORATED=${QUORATE_BUILD:?}/bin/quorated exec python3 "${QUORATE_ROOT:?}/tests/chaos/chaos.py" --each 1 --short --seed 1 --preset test \
    --only 'kill leader' --only 'pause leader' --only 'cut off leader' --only 'cut off until noticed' --only 'leader is mute' \
    --only 'power cut, leader' --only 'flip manifest'
