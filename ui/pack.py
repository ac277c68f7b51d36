#!/usr/bin/env python3
"""Writes the dashboard's files as C source: gzip data, content type and an ETag of the content.

    ui/pack.py OUT.c DIRECTORY
"""
import gzip
import hashlib
import sys
from pathlib import Path

TYPES = {
    ".html": "text/html; charset=utf-8",
    ".js": "text/javascript; charset=utf-8",
    ".css": "text/css; charset=utf-8",
    ".svg": "image/svg+xml",
    ".ttf": "font/ttf",
}


def as_c(number: int, path: Path) -> tuple[str, str]:
    """Returns the C array for a file and its row in the file table."""
    data = path.read_bytes()
    packed = gzip.compress(data, 9, mtime=0)
    lines = (",".join(map(str, packed[at:at + 64])) for at in range(0, len(packed), 64))
    etag = hashlib.sha256(data).hexdigest()[:16]
    where = "/ui" if path.name == "index.html" else f"/ui/{path.name}"
    return (f"static const unsigned char file_{number}[] = {{\n" + ",\n".join(lines) + "};\n",
            f'    {{"{where}", "{TYPES[path.suffix]}", "\\"{etag}\\"", file_{number}, sizeof file_{number}}},\n')


def main() -> None:
    parts = [as_c(number, path) for number, path in enumerate(sorted(Path(sys.argv[2]).iterdir()))]
    Path(sys.argv[1]).write_text(
        '#include "node/admin/api/ui.h"\n\n' + "".join(data for data, _ in parts) +
        "\nconst struct ui_file ui_files[] = {\n" + "".join(row for _, row in parts) +
        "};\nconst size_t ui_files_n = sizeof ui_files / sizeof ui_files[0];\n", encoding="utf-8")


if __name__ == "__main__":
    main()
