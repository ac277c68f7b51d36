#!/usr/bin/env bash
# Tests what is installed, outside of the checkout: under a prefix, from the package, in the image. Each
# answers a chat and keeps a budget. script/prove-installed does it on a machine that has nothing else.
# shellcheck disable=SC1090,SC1091,SC2016 # Settings of a node; what is quoted is for another shell.
set -uo pipefail
passed=0 failed=0 skipped=0
dir=$(mktemp -d)
release=$QUORATE_ROOT/build/release
trap 'kill "$node" 2>/dev/null; rm -rf "$dir"' EXIT
node=

check() { # what, command...
    local what=$1
    shift
    if "$@"; then
        echo "ok: $what"
        passed=$((passed + 1))
    else
        echo "FAILED: $what"
        failed=$((failed + 1))
    fi
}
free_base() { # the first of three ports that nobody listens on
    python3 -c 'import random, socket
while True:
    base = random.randrange(32800, 33400)
    try:
        for port in range(base, base + 3):
            with socket.socket() as s:
                s.bind(("127.0.0.1", port))
        break
    except OSError:
        pass
print(base)'
}
ready() { # log: waits for the last line of --dev
    timeout 60 sh -c 'until grep -q Ctrl-C "$1"; do kill -0 "$2" && sleep 0.1 || exit 1; done' sh "$1" "$node" 2>/dev/null || { cat "$1"; return 1; }
}
keeps() { # name, where quoratectl is, command that is quorated...
    local name=$1 bin=$2 code=0
    shift 2
    (cd / && exec env -i HOME="$dir/$name" PATH=/usr/sbin:/usr/bin:/sbin:/bin "$@" --dev --dir "$dir/$name" --base-port "$(free_base)") >"$dir/$name.log" 2>&1 &
    node=$!
    ready "$dir/$name.log" || return 1
    (cd / && . "$dir/$name/env" && PATH=$bin:$PATH "$QUORATE_ROOT/tests/installed/keeps.sh" "$name") || code=1
    kill "$node"
    wait "$node" && return $code
}

cmake --install "$release" --prefix "$dir/prefix" >"$dir/install.log" || cat "$dir/install.log"
check "a prefix" keeps prefix "$dir/prefix/bin" "$dir/prefix/bin/quorated"
check "the manual" sh -c 'man -l "$1/man8/quorated.8" | grep -q -- "--base-port" && man -l "$1/man1/quoratectl.1" | grep -q "budget status"' sh "$dir/prefix/share/man"
links_lead_to_files() (cd "$1" && grep -oP '\]\(\K[^)#]+' llms.txt | xargs ls >/dev/null)
check "the links of llms.txt" links_lead_to_files "$dir/prefix/share/doc/quorate"

package=$("$QUORATE_ROOT/script/package" --build "$release" | tail -n 1)
package_is_whole() {
    local file
    dpkg-deb -c "$package" | awk '{ print $6 }' >"$dir/files" && dpkg-deb -x "$package" "$dir/package" && dpkg-deb -e "$package" "$dir/control" || return 1
    for file in usr/bin/quorated usr/bin/quoratectl usr/lib/systemd/system/quorated.service etc/quorate/quorated.yaml usr/share/man/man8/quorated.8.gz \
        usr/share/doc/quorate/{copyright,llms.txt} usr/share/quorate/certify usr/share/quorate/observe/rules.yml; do
        grep -qx "./$file" "$dir/files" || { echo "there is no $file"; return 1; }
    done
    grep -q '^ExecStart=/usr/bin/quorated ' "$dir/package/usr/lib/systemd/system/quorated.service" || return 1
    for file in $(<"$dir/control/conffiles"); do [ -f "$dir/package$file" ] || return 1; done
    # What the archive proper lacks must not be asked of it.
    ! grep -qE '^Depends:.*lib(raft|yyjson)' "$dir/control/control" || ! grep -q bookworm /etc/os-release
}
check "what is in the package" package_is_whole
check "the package" keeps package "$dir/package/usr/bin" "$dir/package/usr/bin/quorated"
configured() { # The configuration that is installed is good for what postinst makes.
    cp "$dir/package/etc/quorate/quorated.yaml" "$dir/" && "$dir/package/usr/share/quorate/certify" "$dir" n1 && "$dir/package/usr/bin/quorated" --config "$dir/quorated.yaml" --check
}
check "the package's configuration" configured

if image=$("$QUORATE_ROOT/script/image" --build "$release" | tail -n 1) && [ -s "$image" ]; then
    mkdir "$dir/image" "$dir/rootfs"
    tar -xf "$image" -C "$dir/image"
    check "the image's layout" python3 "$QUORATE_ROOT/tests/installed/layout.py" "$dir/image" "$dir/rootfs"
    if unshare -r true 2>/dev/null; then
        mkdir -p "$dir/rootfs/proc" "$dir/rootfs$dir" && ln -s "$dir/rootfs$dir/image-state" "$dir/image-state"
        check "the image" keeps image-state "$dir/prefix/bin" unshare -r --mount sh -c 'mount --rbind /proc "$0/proc" && exec chroot "$0" /usr/bin/quorated "$@"' "$dir/rootfs"
    else
        echo "SKIP the image: this user cannot create namespaces"
        skipped=$((skipped + 1))
    fi
else
    echo "SKIP the image: its packages cannot be had"
    skipped=$((skipped + 1))
fi
echo "$passed passed, $failed failed, $skipped skipped"
[ "$failed" = 0 ]
