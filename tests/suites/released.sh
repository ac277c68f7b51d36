#!/usr/bin/env bash
# Builds the last release from the repository's history into build/released-latest/bin, for upgrades and rollbacks.
#
#   released.sh [--package]
#
# --package also makes its Debian package, build/released-latest/quorate.deb.
set -euo pipefail
commit=$(<"${QUORATE_ROOT:?}/tests/last-release")
dir=$QUORATE_ROOT/build/released-latest

if [ "$(cat "$dir/commit" 2>/dev/null)" = "$commit" ] && { [ "${1:-}" != --package ] || [ -s "$dir/quorate.deb" ]; }; then
    exit 0
fi
if ! git -C "$QUORATE_ROOT" cat-file -e "$commit" 2>/dev/null; then
    echo "This checkout does not have commit $commit in its history. Run: git fetch --unshallow"
    exit 1
fi
rm -rf "$dir/source" "$dir/quorate.deb"
mkdir -p "$dir/source" "$dir/bin"
git -C "$QUORATE_ROOT" archive "$commit" | tar -x -C "$dir/source"
cd "$dir/source"
script/setup build # An old release may need packages that this one does not.
cmake --preset release
cmake --build --preset release -j"$(nproc)" --target quorated quoratectl
if [ "${1:-}" = --package ]; then
    cmake --build --preset release --target man
    cp "$(script/package --build build/release | tail -n 1)" "$dir/quorate.deb"
fi
mv build/release/bin/quorated build/release/bin/quoratectl "$dir/bin" # Other steps may be running the present ones.
cd "$dir"
rm -rf source
echo "$commit" >commit
