#!/usr/bin/env bash
# Runs a command with a Podman whose images are in build/container. No registry is used.
#
#   podman.sh images       makes the base images from mmdebstrap and micromamba, and builds the Dockerfile of HEAD from a git URL
#   podman.sh images dev   the same for the stage `dev` alone, which compiles nothing
#   podman.sh COMMAND...   runs it in build/container/checkout, the clone of HEAD that `images` made
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
home=$root/build/container
[ "$(id -u)" = 0 ] || { echo "SKIP Podman: this needs root" && exit 77; }

export CONTAINERS_STORAGE_CONF=$home/storage.conf CONTAINERS_CONF=$home/containers.conf
export QUORATE_ENGINE=podman QUORATE_BASE_IMAGE=localhost/quorate-base
state=/run/quorate-podman-$(cksum <<<"$home" | cut -d' ' -f1) # The path of a socket must be short.
mkdir -p "$home"
cat >"$CONTAINERS_STORAGE_CONF" <<TOML
storage = { driver = "overlay", graphroot = "$home/storage", runroot = "$state/storage" }
TOML
# By default Podman asks for higher limits than its own, which not every root may set. Unlike crun, runc supports hybrid cgroups.
cat >"$CONTAINERS_CONF" <<TOML
containers = { default_ulimits = ["nofile=$(ulimit -Hn)", "nproc=16384"] }
engine = { runtime = "runc", tmp_dir = "$state/engine", lock_type = "file", events_logger = "file", cgroup_manager = "cgroupfs" }
network = { network_backend = "netavark", network_config_dir = "$home/networks" }
TOML
if [ "$1" != images ]; then
    cd "$home/checkout"
    exec "$@"
fi

script/setup container
if ! podman image exists $QUORATE_BASE_IMAGE; then
    # A proxy between this machine and conda-forge may have a certificate authority of its own.
    mmdebstrap --quiet --variant=minbase trixie "$home/base.tar" \
        --customize-hook='[ ! -d /usr/local/share/ca-certificates ] || cp -rL /usr/local/share/ca-certificates "$1/usr/local/share/"'
    podman import --quiet --change 'ENV PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin' "$home/base.tar" $QUORATE_BASE_IMAGE
    rm "$home/base.tar"
fi
conda=$(sed -n 's/^FROM \(.*\) AS conda$/\1/p' "$root/Dockerfile")
if ! podman image exists "$conda"; then
    tar -C "$(dirname "$(command -v micromamba)")" --dereference --transform 's|^|bin/|' -c micromamba | podman import --quiet - "$conda"
fi
# The clone stays, so that its builds are incremental.
git init --quiet "$home/checkout"
git -C "$home/checkout" fetch --quiet --update-shallow "$root" HEAD
git -C "$home/checkout" checkout --quiet --force -B main FETCH_HEAD

port=$(python3 -c 'import socket; print(socket.create_server(("127.0.0.1", 0)).getsockname()[1])')
url=git://127.0.0.1:$port/checkout/.git
"$(git --exec-path)/git-daemon" --listen=127.0.0.1 --port="$port" --base-path="$home" --export-all "$home/checkout" &
trap 'kill $!' EXIT
until git ls-remote "$url" >/dev/null 2>&1; do kill -0 $! && sleep 0.1 || exit; done

build() { podman build --pull=never --network host --build-arg BASE=$QUORATE_BASE_IMAGE "$@" "$url"; }
build --target dev --build-arg PACKAGES=test --build-arg USER_ID=0 --tag localhost/quorate-dev:test-0
[ "${2:-}" = dev ] || build --tag localhost/quorate
[ "${2:-}" = dev ] || build --target certify --tag localhost/quorate-certify
