"""Tests that scanners can match the SBOM's packages, and how a release is compared with Debian's archive."""

import tempfile
import tomllib
import unittest
from pathlib import Path
from typing import Any
from unittest import mock

import contents
import outdated


def make_sbom(openssl: str = "3.5.1-1") -> dict[str, Any]:
    packages = {
        contents.Package("libssl-dev", openssl + "+b1", "amd64", "openssl", openssl, "0" * 64, Path()),
        contents.Package("zlib1g-dev", "1:1.3.dfsg-1", "amd64", "zlib", "1:1.3.dfsg-1", "1" * 64, Path()),
        contents.Package("curl", "8.14.1-2", "source", "curl", "8.14.1-2", "2" * 64, Path()),
        contents.Package("node-react-dom", "18.1.0-2", "all", "node-react", "18.1.0-2", "", Path()),
    }
    with tempfile.TemporaryDirectory() as folder, mock.patch.object(contents, "build_tools", return_value=[]):
        Path(folder, "bin").mkdir()
        for program in contents.PROGRAMS:
            Path(folder, "bin", program).touch()
        return contents.sbom(Path(folder), "1.0.0", "amd64", dict.fromkeys(contents.PROGRAMS, packages))


class Sbom(unittest.TestCase):
    def test_it_names_the_distribution(self) -> None:
        systems = [(c["name"], c["version"]) for c in make_sbom()["components"] if c["type"] == "operating-system"]
        self.assertEqual(systems, [("debian", "13")])

    def test_each_source_package_is_a_component(self) -> None:
        sbom = make_sbom()
        purls = {c["name"]: c.get("purl", "") for c in sbom["components"]}
        self.assertEqual(len(purls), len(sbom["components"]))
        self.assertRegex(purls["openssl"], r"^pkg:deb/debian/openssl@3\.5\.1-1\?arch=source&distro=debian-13")
        self.assertRegex(purls["zlib"], r"^pkg:deb/debian/zlib@1%3A1\.3\.dfsg-1\?")
        self.assertLessEqual({"curl", "node-react", "libssl-dev"}, set(purls))
        used = {ref for entry in sbom["dependencies"] for ref in entry["dependsOn"]}
        self.assertEqual(used, {c["bom-ref"] for c in sbom["components"]})


class Comparison(unittest.TestCase):
    def problems(self, reviewed: dict[str, str] | None = None, **changed: dict[str, str]) -> list[str]:
        trixie = {"openssl": "3.5.1-1", "zlib": "1:1.3.dfsg-1", "curl": "8.14.1-2", "node-react": "18.3.1-1"}
        debian = {"trixie": trixie | changed.get("trixie", {}),
                  "bookworm": {"node-react": "18.1.0-2"} | changed.get("bookworm", {})}
        release = tomllib.loads(outdated.as_toml(outdated.read_sboms([make_sbom("3.5.4-1"), make_sbom()])))
        return [p for p in outdated.compare(release | {"reviewed": reviewed or {}}, debian).values() if p]

    def test_current_versions_pass(self) -> None:
        self.assertEqual(self.problems(), [])

    def test_an_update_fails_until_that_version_is_reviewed(self) -> None:
        update = {"openssl": "3.5.1-1+deb13u2"}
        self.assertIn("openssl 3.5.1-1 is outdated: Debian has 3.5.1-1+deb13u2", self.problems(trixie=update)[0])
        self.assertEqual(len(self.problems({"openssl": "3.5.1-1+deb13u1"}, trixie=update)), 1)
        self.assertEqual(self.problems(update, trixie=update), [])

    def test_the_dashboard_follows_the_suite_of_the_build_machine(self) -> None:
        self.assertIn("Debian has 18.1.0-2+deb12u1", self.problems(bookworm={"node-react": "18.1.0-2+deb12u1"})[0])

    def test_a_stale_mirror_fails(self) -> None:
        self.assertIn("mirror is out of date", self.problems(trixie={"zlib": "1.4-1"})[0])

    def test_the_newest_version_of_an_index_counts(self) -> None:
        newest: dict[str, str] = {}
        versions = ("3.5.10-1", "3.5.9-1", "3.5.10-1~deb13u1", "4.0-1\nExtra-Source-Only: yes")
        index = "\n\n".join(f"Package: openssl\nStandards-Version: 9\nVersion: {v}" for v in versions)
        outdated.read_index(index, {"openssl"}, newest)
        self.assertEqual(newest, {"openssl": "3.5.10-1"})

    def test_the_last_release_is_stored(self) -> None:
        stored = tomllib.loads(outdated.RELEASED.read_text())
        self.assertLessEqual({"openssl", "c-ares", "nghttp2", "glibc"}, set(stored["sysroot"]))


if __name__ == "__main__":
    unittest.main()
