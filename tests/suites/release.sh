#!/usr/bin/env bash
# The parts of the release's slow steps that download or build.
#
#   release.sh tools    Python's packaging tools, a Debian 11 root and a signing key, for tests/installed/test_release.py
#   release.sh build    makes build/dist with that key
#   release.sh twice    makes the release again in another folder, and compares every file
set -euo pipefail
cd "$(dirname "$0")/../.."
key=$PWD/build/release-key/key

case ${1:-} in
tools)
    if [ "$(id -u)" != 0 ] || [ "$(uname -m)" != x86_64 ] || [ -n "$(git status --porcelain)" ]; then
        echo "This needs root on x86-64, and a checkout without uncommitted changes." && exit 1
    fi
    script/setup release deploy || exit 77
    tests/e2e/install pip release twine uv wheel 'cyclonedx-python-lib[json-validation]'
    if [ ! -d build/debian-11 ]; then
        rm -rf build/debian-11.new
        mmdebstrap --quiet --variant=extract --include=base-files,bash,coreutils,libc-bin bullseye build/debian-11.new ||
            { echo "SKIP cannot download Debian 11" && exit 77; }
        mv build/debian-11.new build/debian-11
    fi
    mkdir -p "${key%/*}"
    [ -e "$key" ] || ssh-keygen -q -t ed25519 -N '' -f "$key"
    echo "quorate $(<"$key.pub")" >"${key%/*}/allowed_signers"
    ;;
build) script/release --key "$key" ;;
twice)
    other=$(mktemp -d)/at/another/depth
    trap 'rm -rf "${other%/at/*}"' EXIT
    (umask 077 && git clone -q . "$other")
    # The same packages, even if the mirror has changed since. What was compiled from them is not copied.
    mkdir "$other/build"
    cp -a build/sysroot-{amd64,arm64} "$other/build"
    rm -r "$other"/build/sysroot-*/compiled
    TZ=Asia/Tokyo "$other/script/release" --key "$key"
    diff -rq build/dist "$other/build/dist"
    ;;
*) sed -n '2,6s/^# \{0,1\}//p' "$0" >&2 && exit 2 ;;
esac
