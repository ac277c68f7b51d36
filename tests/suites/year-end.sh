#!/usr/bin/env bash
# Runs script/test on Debian 13, with a clock that starts five minutes before this year ends. The machine's clock stays.
#
#   tests/suites/podman.sh $PWD/tests/suites/year-end.sh [OPTION OF script/test]...
#
# It tests the commit of `podman.sh images`. START is another time, as date(1) reads it.
set -euo pipefail

if [ "${1:-}" != --inside ]; then
    # Packages are downloaded as on the host, which may trust further authorities.
    trusted=/etc/ssl/certs/ca-certificates.crt data=${QUORATE_TEST_DATA:-}
    exec podman run --rm --init --pull=never --privileged --network host --volume "$PWD:$PWD" --workdir "$PWD" \
        --volume $trusted:$trusted:ro --env NODE_EXTRA_CA_CERTS=$trusted --env PIP_CERT=$trusted --env START \
        ${data:+--volume "$data:$data:ro" --env QUORATE_TEST_DATA} localhost/quorate-dev:test-0 tests/suites/year-end.sh --inside "$@"
fi
shift
[ -e /run/.containerenv ] || { echo "year-end.sh: --inside changes the system, so it runs only in its container" >&2 && exit 2; }

# Builds and downloads come first. They would use up the five minutes, and certificates may have expired by then.
steps=$(script/test --list --shard 1/1 "$@")
awk '$2 == "(prerequisite)" { print "--only", $1 }' <<<"$steps" | xargs -r script/test

start=$(date -u -d "${START:-$(date -u +%Y)-12-31 23:55}" +%s)
cc -O2 -shared -fPIC -D_GNU_SOURCE -DSHIFT_SECONDS=$((start - $(date +%s))) -o /usr/lib/shifted_clock.so tests/suites/shifted_clock.c
echo /usr/lib/shifted_clock.so >/etc/ld.so.preload
echo "It is now $(date -u) on Debian $(</etc/debian_version)."
exec script/test "$@"
