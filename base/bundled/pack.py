"""Writes the data of bundled.h as C: pack.py OUTPUT ROOT, where ROOT has Debian's ca-certificates and tzdata."""

import sys
from pathlib import Path


def literal(data: bytes) -> str:
    lines = ("".join(f"\\{byte:o}" for byte in data[at : at + 64]) for at in range(0, len(data), 64))
    return "\n".join(f'"{line}"' for line in lines)


def main(output: Path, root: Path) -> None:
    roots = b"".join(path.read_bytes() for path in sorted(root.glob("usr/share/ca-certificates/mozilla/*.crt")))
    zoneinfo = root / "usr/share/zoneinfo"
    zones = {
        str(path.relative_to(zoneinfo)): path.read_bytes()
        for path in sorted(zoneinfo.rglob("*"))
        if path.is_file() and path.relative_to(zoneinfo).parts[0] not in ("right", "posix", "localtime", "posixrules")
    }
    zones = {name: data for name, data in zones.items() if data.startswith(b"TZif")}
    if not roots or not zones:
        sys.exit(f"{root} has no root certificates or no time zones")
    numbers = {data: number for number, data in enumerate(dict.fromkeys(zones.values()))}
    text = ['#include "base/bundled/bundled.h"']
    text += [f"const struct bundled_file bundled_ca_roots = {{{literal(roots)}, {len(roots)}}};"]
    text += [f"static const char zone{number}[] = {literal(data)};" for data, number in numbers.items()]
    text += ["const struct bundled_zone bundled_zones[] = {"]
    text += [f'{{"{name}", {{zone{numbers[data]}, {len(data)}}}}},' for name, data in zones.items()]
    text += ["{.name = NULL}};\n"]
    output.write_text("\n".join(text))


if __name__ == "__main__":
    main(Path(sys.argv[1]), Path(sys.argv[2]))
