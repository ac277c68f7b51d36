# shellcheck shell=bash disable=SC2034
# Finds Docker or Podman, and prepares the Dockerfile's stage `dev` for this checkout. It must suit the Bash 3.2 of macOS.
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)

die() { echo "$*" >&2; exit 1; }

explain_missing_engine() {
    local system version arch
    system=$(sed -n 's/^PRETTY_NAME="\(.*\)"/\1/p' /etc/os-release 2>/dev/null) || system=$(uname -s)
    version=$(sed -n 's/^#define QUORATE_VERSION "\(.*\)"/\1/p' "$root/base/version/version.h")
    arch=$(uname -m | sed 's/x86_64/amd64/; s/aarch64/arm64/')
    local problem="Quorate is compiled on Debian 12 or 13 or in a container, and this is $system.
Install"
    ! "$root/script/setup" --supported ||
        problem="Quorate needs GCC 16, CMake 4.4, Python $(<"$root/.python-version") and, for its tests, Node.js 26. $system has older ones.
Put them on your PATH, or install micromamba or conda, with which this command fetches them.
Or install"
    die "$problem and start Docker or Podman, and run the command again:

    sudo apt install podman                                    # Ubuntu and Debian
    sudo dnf install podman                                    # Fedora and RHEL
    brew install podman && podman machine init --now -m 8192   # macOS

If you have the archive of a release, it runs on any Linux without them:

    tar -xzf quorate-$version-linux-$arch.tar.gz
    quorate-$version/bin/quorated --dev"
}

# Sets `engine` to the first one that responds, and `engine_info` to what it says about itself.
find_engine() {
    local problems=''
    for engine in ${QUORATE_ENGINE:-docker podman}; do
        command -v "$engine" >/dev/null || continue
        if engine_info=$("$engine" info 2>&1); then return; fi
        problems+="$engine is installed, but '$engine info' fails:"$'\n'"$(tail -n 3 <<<"$engine_info")"$'\n\n'
    done
    printf '%s' "$problems" >&2
    explain_missing_engine
}

# Reads an engine's output, and prints its steps and apt's progress.
print_steps() {
    local line count=0 step='^(STEP |Step |\[[0-9]+/[0-9]+\] STEP |#[0-9]+ \[[a-z]+ +[0-9]+/)'
    while read -r line; do
        if [[ $line =~ $step ]]; then
            echo "${line:0:100}" >&2
        elif [[ $line =~ Get:[0-9]|Unpacking|Setting\ up ]] && ((++count % 100 == 0)); then
            echo "  ${line:0:98}" >&2
        fi
    done
}

# Builds `image` with a group of script/setup, and sets `user` and the `options` with which to run it.
prepare_image() {
    local log=$root/build/container-image.log repository
    user=$(id -u):$(id -g)
    # The checkout keeps its path, so the paths that commands print are valid outside too.
    options=(--rm --init --shm-size 1g --security-opt label=disable --volume "$root:$root" --workdir "$root")
    if grep -q '^ *rootless: true' <<<"$engine_info"; then
        options+=(--userns keep-id)
    elif grep -q '^ *rootless$' <<<"$engine_info"; then
        user=0:0 # Rootless Docker maps the caller to root.
    fi
    options+=(--user "$user")
    if [ -f "$root/.git" ]; then # A linked work tree has its history elsewhere.
        repository=$(cd "$root" && cd "$(git rev-parse --git-common-dir)" && pwd)
        options+=(--volume "$repository:$repository")
    fi
    if "$root/script/setup" --supported; then # This system has builds of its own, with other libraries.
        mkdir -p "$root/build/in-container"
        options+=(--volume "$root/build/in-container:$root/build")
    fi

    image=localhost/quorate-dev:$1-${user%:*}
    mkdir -p "$root/build"
    echo "Preparing a container with $engine. The first time takes some minutes; see $log." >&2
    "$engine" build --target dev --tag "$image" --build-arg "PACKAGES=$1" --build-arg "USER_ID=${user%:*}" \
        ${QUORATE_BASE_IMAGE:+--build-arg "BASE=$QUORATE_BASE_IMAGE"} "$root" 2>&1 </dev/null | tee "$log" | print_steps ||
        die "$(tail -n 30 "$log")"$'\n'"$engine could not build the image."
}
