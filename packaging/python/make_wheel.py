"""Packs the portable programs as a wheel: make_wheel.py PREFIX VERSION ARCH FOLDER.

The wheel has no Python code. Installers put its scripts on the PATH, so no interpreter stands between the caller and
quorated. The programs are static, so one wheel serves systems with glibc and with musl.
"""

import base64
import hashlib
import os
import re
import stat
import sys
import time
import zipfile
from pathlib import Path

MACHINES = {"amd64": "x86_64", "arm64": "aarch64"}
PLATFORMS = ("manylinux2014", "manylinux_2_17", "musllinux_1_1")
LICENSE_FILES = ("LICENSE", "NOTICE", "THIRD-PARTY-LICENSES")
PHASES = {"dev": ".dev", "alpha": "a", "beta": "b", "rc": "rc"}


def python_version(version: str) -> str:
    """Spells 1.0.0-dev as 1.0.0.dev0, and 1.0.0-rc.2 as 1.0.0rc2 (PEP 440)."""
    match = re.fullmatch(rf"(\d+\.\d+\.\d+)(?:-({'|'.join(PHASES)})\.?(\d*))?", version)
    if not match:
        sys.exit(f"version {version} has no equivalent in Python packaging")
    return match[1] + (f"{PHASES[match[2]]}{int(match[3] or 0)}" if match[2] else "")


def record_line(name: str, data: bytes) -> str:
    digest = base64.urlsafe_b64encode(hashlib.sha256(data).digest()).rstrip(b"=").decode()
    return f"{name},sha256={digest},{len(data)}\n"


def main(prefix: Path, version: str, machine: str, folder: Path) -> None:
    platforms = [f"{platform}_{machine}" for platform in PLATFORMS]
    scripts, info, documents = f"quorate-{version}.data/scripts", f"quorate-{version}.dist-info", prefix / "share/doc/quorate"
    metadata = Path(__file__).with_name("METADATA.in").read_text().replace("@VERSION@", version)
    tags = "".join(f"Tag: py3-none-{platform}\n" for platform in platforms)
    files = {f"{scripts}/{name}": (prefix / "bin" / name).read_bytes() for name in ("quorated", "quoratectl")}
    files |= {f"{info}/licenses/{name}": (documents / name).read_bytes() for name in LICENSE_FILES}
    files[f"{info}/sboms/sbom.cdx.json"] = (documents / "sbom.cdx.json").read_bytes()
    files[f"{info}/METADATA"] = metadata.encode()
    files[f"{info}/WHEEL"] = f"Wheel-Version: 1.0\nGenerator: quorate\nRoot-Is-Purelib: false\n{tags}".encode()
    files[f"{info}/RECORD"] = ("".join(record_line(*file) for file in files.items()) + f"{info}/RECORD,,\n").encode()

    with zipfile.ZipFile(folder / f"quorate-{version}-py3-none-{'.'.join(platforms)}.whl", "w") as wheel:
        for name, data in files.items():
            entry = zipfile.ZipInfo(name, time.gmtime(int(os.environ["SOURCE_DATE_EPOCH"]))[:6])
            entry.external_attr = (stat.S_IFREG | (0o755 if name.startswith(scripts) else 0o644)) << 16
            wheel.writestr(entry, data, zipfile.ZIP_DEFLATED)


if __name__ == "__main__":
    main(Path(sys.argv[1]), python_version(sys.argv[2]), MACHINES[sys.argv[3]], Path(sys.argv[4]))
