"""Lists what is in the portable programs: contents.py BUILD SYSROOT VERSION ARCH.

Writes sbom.cdx.json (CycloneDX 1.6), THIRD-PARTY-LICENSES and copyleft-sources into BUILD. The list comes from the
linker's maps and the dashboard bundler's inputs, so a library cannot be linked without appearing in it.
"""

import hashlib
import json
import os
import re
import subprocess
import sys
import tomllib
import uuid
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Any
from urllib.parse import quote

ROOT = Path(__file__).resolve().parents[2]
LICENSES: dict[str, str] = tomllib.loads(Path(__file__).with_name("licenses.toml").read_text())
PROGRAMS = ("quorated", "quoratectl")
DATA_PACKAGES = ("ca-certificates", "tzdata", "tzdata-legacy")
# Trivy ignores Debian's packages without this component, and Grype takes the distribution from it.
SYSTEM = {"type": "operating-system", "bom-ref": "debian", "name": "debian", "version": "13",
          "description": "The distribution that the libraries come from. The programs need only a Linux kernel."}
TOOLS = ("esbuild", "libharfbuzz-bin", "dpkg", "tar", "gzip")


@dataclass(frozen=True, order=True)
class Package:
    name: str
    version: str
    arch: str
    source: str
    source_version: str
    sha256: str  # Of the downloaded file; empty for a package of the build machine.
    copyright: Path

    @property
    def purl(self) -> str:
        upstream = quote(f"{self.source}@{self.source_version}", safe="")
        distro = "&distro=debian-13" if self.sha256 else ""
        return f"pkg:deb/debian/{quote(self.name)}@{quote(self.version)}?arch={self.arch}{distro}&upstream={upstream}"

    @property
    def license(self) -> str:
        if self.source not in LICENSES:
            sys.exit(f"{self.source} is in the programs: read {self.copyright}, then add it to licenses.toml")
        return LICENSES[self.source]


class Sysroot:
    def __init__(self, folder: Path) -> None:
        self.folder, self.root = folder, folder / "root"
        rows = [line.split() for line in (folder / "packages").read_text().splitlines()]
        self.packages = {r[0]: Package(r[0], r[1], r[2], r[3], r[4], r[5], self.copyright(r[0])) for r in rows}
        files = (line.split(" ", 1) for line in (folder / "files").read_text().splitlines())
        self.owners = {self.root / path: name for name, path in files}

    def copyright(self, name: str) -> Path:
        return self.root / "usr/share/doc" / name / "copyright"

    def compiled(self, source: str) -> Package:
        (description,) = self.folder.glob(f"sources/{source}_*.dsc")
        data = description.read_bytes()
        version = re.findall(r"^Version: (\S+)", data.decode(), re.MULTILINE)[0]
        notice = self.folder / "compiled" / source / "debian/copyright"
        return Package(source, version, "source", source, version, hashlib.sha256(data).hexdigest(), notice)

    def owner(self, file: Path) -> Package:
        if file.parent == self.folder / "compiled":
            return self.compiled(file.stem.removeprefix("lib"))
        if file not in self.owners:
            sys.exit(f"{file} is linked, but does not come from {self.root}")
        return self.packages[self.owners[file]]


def output(*command: str | Path) -> str:
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True, cwd=ROOT).stdout


def installed(name: str) -> Package:
    fields = "${Version} ${Architecture} ${source:Package} ${source:Version}"
    version, arch, source, source_version = output("dpkg-query", "-W", "-f", fields, name).split()
    return Package(name, version, arch, source, source_version, "", Path("/usr/share/doc", name, "copyright"))


def installed_owners(files: set[Path]) -> set[Package]:
    lines = output("dpkg-query", "-S", *sorted(file.resolve() for file in files)).splitlines()
    return {installed(name) for name in {line.split(":")[0] for line in lines}}


def linked(build: Path, program: str, sysroot: Sysroot) -> set[Package]:
    text = (build / f"{program}.map").read_text()
    archives = re.findall(r"^(/.*?\.a)\(", text, re.MULTILINE)
    start_files = re.findall(r"^LOAD (/.*/\w*crt\w*\.o)$", text, re.MULTILINE)
    return {sysroot.owner(Path(file).resolve()) for file in set(archives + start_files)}


def dashboard(build: Path) -> set[Package]:
    inputs = json.loads((build / "ui/www.inputs.json").read_text())["inputs"]
    files = {(ROOT / "ui" / name).resolve() for name in inputs}
    return installed_owners({file for file in files if not file.is_relative_to(ROOT)}) | {installed("fonts-inter-variable")}


def build_tools(build: Path) -> list[dict[str, str]]:
    """The compiler, its linker and CMake need not be Debian's, so they are asked for their versions."""
    compiler = json.loads((build / "compile_commands.json").read_text())[0]["command"].split()[0]
    programs = {"gcc": compiler, "ld": output(compiler, "-print-prog-name=ld").strip(), "cmake": "cmake"}
    own = [{"name": name, "version": output(path, "--version").splitlines()[0].split()[-1]} for name, path in programs.items()]
    debian = [{"name": tool.name, "version": tool.version, "purl": tool.purl} for tool in map(installed, TOOLS)]
    return [{"type": "application"} | tool for tool in own + debian]


def component(package: Package) -> dict[str, Any]:
    hashes = {"hashes": [{"alg": "SHA-256", "content": package.sha256}]} if package.sha256 else {}
    return {
        "type": "data" if package.name in DATA_PACKAGES else "library",
        "bom-ref": package.purl,
        "supplier": {"name": "Debian"},
        "name": package.name,
        "version": package.version,
        "purl": package.purl,
        "licenses": [{"expression": package.license}],
        "properties": [
            {"name": "debian:source-name", "value": package.source},
            {"name": "debian:source-version", "value": package.source_version},
        ],
    } | hashes


def sources(packages: set[Package]) -> dict[Package, dict[str, Any]]:
    """Debian's advisories name source packages, and Trivy and OSV-Scanner match only a component's own name."""
    named = {package.name for package in packages}
    found = {}
    for package in sorted(package for package in packages if package.source not in named):
        found[package] = component(replace(package, name=package.source, version=package.source_version, arch="source"))
        found[package].pop("hashes", None)  # That is the hash of the binary package.
    return found


def sbom(build: Path, version: str, arch: str, contents: dict[str, set[Package]]) -> dict[str, Any]:
    own = {"type": "application", "version": version, "licenses": [{"expression": "Apache-2.0"}]}
    programs = []
    for name in PROGRAMS:
        digest = hashlib.sha256((build / "bin" / name).read_bytes()).hexdigest()
        programs.append(own | {"bom-ref": name, "name": name, "hashes": [{"alg": "SHA-256", "content": digest}]})
    properties = [{"name": "quorate:architecture", "value": arch}]
    if (ROOT / ".git").exists():
        properties.append({"name": "quorate:commit", "value": output("git", "rev-parse", "HEAD").strip()})
    metadata: dict[str, Any] = {
        "component": own | {"bom-ref": "quorate", "name": "quorate", "properties": properties},
        "tools": {"components": build_tools(build)},
    }
    if "SOURCE_DATE_EPOCH" in os.environ:
        metadata["timestamp"] = datetime.fromtimestamp(int(os.environ["SOURCE_DATE_EPOCH"]), UTC).strftime("%FT%TZ")
    packages = set().union(*contents.values())
    built_from = sources(packages)
    by_purl = {source["purl"]: source for source in built_from.values()}
    body = {
        "metadata": metadata,
        "components": [SYSTEM, *programs, *map(component, sorted(packages)), *by_purl.values()],
        "dependencies": [{"ref": "quorate", "dependsOn": [*PROGRAMS, SYSTEM["bom-ref"]]}]
        + [{"ref": name, "dependsOn": sorted(package.purl for package in contents[name])} for name in PROGRAMS]
        + [{"ref": package.purl, "dependsOn": [source["purl"]]} for package, source in built_from.items()],
    }
    serial = uuid.uuid5(uuid.NAMESPACE_OID, json.dumps(body))
    return {"bomFormat": "CycloneDX", "specVersion": "1.6", "serialNumber": serial.urn, "version": 1} | body


def licenses(packages: set[Package]) -> str:
    parts = {"Quorate": (ROOT / "NOTICE").read_text(), "Relinking": Path(__file__).with_name("relinking.txt").read_text()}
    for package in sorted(packages):
        parts.setdefault(f"{package.source} {package.source_version} ({package.license})", package.copyright.read_text())
    # Debian's notices refer to these texts instead of containing them.
    common = Path("/usr/share/common-licenses")
    names = {name.rstrip(".") for name in re.findall(rf"{common}/([\w.-]+)", "".join(parts.values()))} | {"GPL-3", "LGPL-3"}
    parts |= {str(common / name): (common / name).read_text() for name in sorted(names) if (common / name).is_file()}
    return "\n".join(f"{'=' * 79}\n{title}\n{'=' * 79}\n\n{text}" for title, text in parts.items())


def main(build: Path, sysroot: Sysroot, version: str, arch: str) -> None:
    data = {sysroot.packages[name] for name in DATA_PACKAGES}
    contents = {program: linked(build, program, sysroot) | data for program in PROGRAMS}
    contents["quorated"] |= dashboard(build)
    packages = set().union(*contents.values())
    (build / "sbom.cdx.json").write_text(json.dumps(sbom(build, version, arch, contents), indent=2) + "\n")
    (build / "THIRD-PARTY-LICENSES").write_text(licenses(packages))
    copyleft = {f"{p.source}={p.source_version}\n" for p in packages if re.search("LGPL|MPL", p.license)}
    (build / "copyleft-sources").write_text("".join(sorted(copyleft)))


if __name__ == "__main__":
    main(Path(sys.argv[1]).resolve(), Sysroot(Path(sys.argv[2]).resolve()), sys.argv[3], sys.argv[4])
