#!/usr/bin/env python3
"""Compares the libraries in a release's static programs with Debian's current versions.

    outdated.py                  checks the last release, whose versions are in released.toml
    outdated.py SBOM...          checks the release of these CycloneDX files
    outdated.py --store SBOM...  writes their versions into released.toml

Debian ships security fixes in point releases too, so every newer version counts. DEBIAN_MIRROR and
DEBIAN_SECURITY_MIRROR name the archives (default: those of this machine's apt). It installs nothing and needs no root.
Exit code 1: a library is outdated. 77: the archives cannot be reached.
"""

import argparse
import getpass
import json
import os
import re
import subprocess
import sys
import tempfile
import tomllib
from collections.abc import Iterable
from pathlib import Path
from typing import Any

RELEASED = Path(__file__).with_name("released.toml")
HEADER = """# The Debian source packages in the last release, from `outdated.py --store`. If a newer version fixes nothing that
# the programs use, add it to [reviewed] with the reason in a comment. Otherwise, make a release.
"""
# The libraries come from Debian 13. The dashboard's come from the build machine, which may run either release.
SUITES = {"sysroot": ("trixie",), "machine": ("bookworm", "trixie")}

Versions = dict[str, str]  # By source package.


def is_newer(version: str, than: str) -> bool:
    return subprocess.run(["dpkg", "--compare-versions", version, "gt", than], check=False).returncode == 0


def read_sboms(sboms: Iterable[dict[str, Any]]) -> dict[str, Versions]:
    """Returns the versions by origin. Of two architectures, the older version counts."""
    origins: dict[str, Versions] = {origin: {} for origin in SUITES}
    for component in (c for sbom in sboms for c in sbom["components"]):
        notes = {p["name"]: p["value"] for p in component.get("properties", [])}
        if "debian:source-name" in notes:
            versions = origins["sysroot" if "distro=debian-13" in component["purl"] else "machine"]
            source, version = notes["debian:source-name"], notes["debian:source-version"]
            if source not in versions or is_newer(versions[source], version):
                versions[source] = version
    return origins


def read_index(text: str, wanted: set[str], newest: Versions) -> None:
    """Adds the newest versions in a Sources file."""
    for paragraph in text.split("\n\n"):
        name = re.search(r"^Package: (\S+)", paragraph, re.MULTILINE)
        version = re.search(r"^Version: (\S+)", paragraph, re.MULTILINE)
        # Such a version is kept only because another package was built with it.
        if name and version and name[1] in wanted and "\nExtra-Source-Only: yes" not in paragraph:
            if name[1] not in newest or is_newer(version[1], newest[name[1]]):
                newest[name[1]] = version[1]


def judge(source: str, version: str, offered: list[str], reviewed: Versions) -> str | None:
    """Returns the problem, if any. @offered has the version of each possible suite, oldest suite first."""
    current = next((v for v in offered if not is_newer(version, v)), None)
    if current is None:
        return f"{source} {version} is not in Debian's archive, or the mirror is out of date"
    if is_newer(current, version) and reviewed.get(source) != current:
        return f"{source} {version} is outdated: Debian has {current}"
    return None


def compare(release: dict[str, Versions], debian: dict[str, Versions]) -> dict[str, str | None]:
    reviewed = release.get("reviewed", {})
    return {
        f"{origin} {source}": judge(source, version, [debian[s][source] for s in suites if source in debian[s]], reviewed)
        for origin, suites in SUITES.items()
        for source, version in release[origin].items()
    }


def apt(*command: str, env: dict[str, str] | None = None) -> str:
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True, env=env).stdout


def mirror(variable: str, suffix: str) -> str:
    targets = apt("apt-get", "indextargets", "--format", "$(REPO_URI) $(RELEASE)", "Created-By: Packages")
    own = re.search(rf"^(\S+) (bookworm|trixie){suffix}$", targets, re.MULTILINE)
    if not (url := os.environ.get(variable) or (own and own[1])):
        print(f"SKIP this machine's apt names no such mirror; set {variable}")
        sys.exit(77)
    return url


def download(wanted: set[str], folder: Path) -> dict[str, Versions]:
    """Returns the versions by suite, with its security updates. apt verifies the archives' signatures."""
    archives = {"": mirror("DEBIAN_MIRROR", ""), "-security": mirror("DEBIAN_SECURITY_MIRROR", "-security")}
    debian: dict[str, Versions] = {suite: {} for suites in SUITES.values() for suite in suites}
    entry = "deb-src [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg]"
    (folder / "lists/partial").mkdir(parents=True)
    (folder / "empty").mkdir()
    lines = (f"{entry} {url} {suite}{suffix} main\n" for suite in debian for suffix, url in archives.items())
    (folder / "sources.list").write_text("".join(lines))
    # The machine's proxy settings apply, but not its sources or hooks.
    own = re.findall(r"^Acquire::(?:https?::|Check-Valid-Until|Retries).*", apt("apt-config", "dump"), re.MULTILINE)
    settings = {"Dir::State::Lists": folder / "lists", "Dir::Cache": folder, "Dir::Etc::SourceList": folder / "sources.list",
                "Dir::Etc::SourceParts": folder / "empty", "Dir::Etc::Parts": folder / "empty",
                "APT::Sandbox::User": getpass.getuser()}
    (folder / "apt.conf").write_text("\n".join([f'{name} "{value}";' for name, value in settings.items()] + own) + "\n")
    env = os.environ | {"APT_CONFIG": str(folder / "apt.conf")}
    try:
        apt("apt-get", "-q", "update", "--error-on=any", env=env)
    except subprocess.CalledProcessError:
        print("SKIP cannot download Debian's lists of packages")
        sys.exit(77)
    for line in apt("apt-get", "indextargets", "--format", "$(RELEASE) $(FILENAME)", "Created-By: Sources", env=env).splitlines():
        suite, file = line.split(" ", 1)
        read_index(apt("/usr/lib/apt/apt-helper", "cat-file", file), wanted, debian[suite.removesuffix("-security")])
    return debian


def as_toml(release: dict[str, Versions]) -> str:
    tables = (f"\n[{name}]\n" + "".join(f'"{s}" = "{v}"\n' for s, v in sorted(rows.items())) for name, rows in release.items())
    return HEADER + "".join(tables) + "\n[reviewed]\n"


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--store", action="store_true")
    parser.add_argument("sboms", metavar="SBOM", nargs="*", type=Path)
    args = parser.parse_args()
    sboms = [json.loads(file.read_text()) for file in args.sboms]
    release = read_sboms(sboms) if args.sboms or args.store else tomllib.loads(RELEASED.read_text())
    if not release["sysroot"]:
        parser.error("found no libraries; expected the files quorate-VERSION-sbom-ARCH.cdx.json")
    if args.store:
        RELEASED.write_text(as_toml(release))
        return 0
    with tempfile.TemporaryDirectory() as folder:
        verdicts = compare(release, download({*release["sysroot"], *release["machine"]}, Path(folder)))
    problems = [problem for problem in verdicts.values() if problem]
    print(*problems, f"{len(verdicts) - len(problems)} passed, {len(problems)} failed", sep="\n")
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
