"""A header declares only functions that its own module defines: a directory and its parts."""
import re
from collections.abc import Iterator

from layers import Layers
from problem import Problem
from source import Source, blank_preprocessor, signature


def declared(header: Source) -> Iterator[tuple[int, str]]:
    """Yields (line, name) for each function that the header declares at file scope."""
    code = blank_preprocessor(header.code)
    depth, start = 0, 0
    for m in re.finditer(r"[{};]", code):
        if m.group(0) == ";" and depth == 0:
            found = signature(code[start : m.start()])
            if found:
                yield code.count("\n", 0, start + found[1]) + 1, found[0]
        depth += {"{": 1, "}": -1}.get(m.group(0), 0)
        if depth == 0:
            start = m.end()


def check(sources: list[Source], table: Layers) -> Iterator[Problem]:
    homes: dict[str, set[str]] = {}
    for source in sources:
        for function in source.functions:
            if not function.static:
                homes.setdefault(function.name, set()).add(table.module(source.directory))
    for header in sources:
        if not header.path.endswith(".h"):
            continue
        for line, name in declared(header):
            if name in homes and table.module(header.directory) not in homes[name]:
                home = " or ".join(sorted(homes[name]))
                advice = f"{name}() is defined in {home}: declare it in a header there"
                yield Problem(header.path, line, "declaration", advice)
