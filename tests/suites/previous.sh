#!/usr/bin/env bash
# Builds an earlier release from the repository's history, for the tests of upgrades and rollbacks.
#
#   previous.sh [--package]   0.2.0 into build/previous/bin; also its Debian package, build/previous/quorate.deb
#   previous.sh --latest      the latest release into build/latest-release/bin
set -euo pipefail
commit=54c7916330e935684aa220dd7a97b6a8e3aa524c
dir=${QUORATE_ROOT:?}/build/previous
if [ "${1:-}" = --latest ]; then
    commit=271abe0151a884c338a4924e349ad21a8973001f
    dir=$QUORATE_ROOT/build/latest-release
fi

if [ "$(cat "$dir/commit" 2>/dev/null)" = "$commit" ] && { [ "${1:-}" != --package ] || [ -s "$dir/quorate.deb" ]; }; then
    exit 0
fi
if ! git -C "$QUORATE_ROOT" cat-file -e "$commit" 2>/dev/null; then
    echo "this checkout does not have commit $commit in its history"
    exit 77
fi
rm -rf "$dir"
mkdir -p "$dir/source" "$dir/bin"
git -C "$QUORATE_ROOT" archive "$commit" | tar -x -C "$dir/source"
cd "$dir/source"
cmake --preset release
cmake --build --preset release -j"$(nproc)" --target quorated quoratectl
cp build/release/bin/quorated build/release/bin/quoratectl "$dir/bin"
if [ "${1:-}" = --package ]; then
    cmake --build --preset release --target man
    cp "$(script/package --build build/release | tail -n 1)" "$dir/quorate.deb"
fi
cd "$dir"
rm -rf source
echo "$commit" >commit
