#!/usr/bin/env python3
"""Checks that calls, not only includes, follow the layer table (layers.txt).

    tests/tidy/symbols.py [--root DIR] [--partial] BUILD_DIR

An `extern` declaration can hide an upward call from the include check. So this reads the symbols of the built objects
with nm: a directory may use only those of the directories that the table lets it reach. --partial skips sources that
have not been built. Exceptions are in tidy.allow, under the rule `layer-call`.
"""
import argparse
import json
import os
import re
import shlex
import subprocess
import sys
from collections.abc import Iterator

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
sys.dont_write_bytecode = True

from layers import Layers
from problem import Allow, Problem
from tidy import read


def sources_of(root: str, file: str) -> list[str]:
    """Returns the sources of a unit, which are all in one module, or else the file itself."""
    is_unit = os.path.basename(os.path.dirname(file)) == "Unity"
    files = re.findall(r'^#include "(.*)"', read(root, file), re.M) if is_unit else [file]
    return [os.path.relpath(os.path.realpath(f), root) for f in files]


def find_objects(root: str, build: str, table: Layers) -> dict[str, list[str]]:
    """Maps each object file of the product to its sources, relative to the root."""
    with open(os.path.join(build, "compile_commands.json"), encoding="utf-8") as f:
        commands = json.load(f)
    objects = {}
    for entry in commands:
        sources = sources_of(root, entry["file"])
        words = shlex.split(entry["command"])
        path = os.path.realpath(os.path.join(entry["directory"], words[words.index("-o") + 1]))
        # A test may compile a product source again, but that copy is not part of the product.
        if table.owns(sources[0]) and table.owns(os.path.relpath(path, build)):
            objects[path] = sources
    return objects


def read_symbols(objects: list[str]) -> Iterator[tuple[str, str, bool]]:
    """Yields (object, symbol, whether the object defines it) for each external symbol."""
    output = subprocess.run(["nm", "-A", "-P", "-g", *objects], capture_output=True, text=True, check=True).stdout
    for line in output.splitlines():
        path, _, rest = line.rpartition(": ")
        name, kind = rest.split()[:2]
        yield path, name, kind not in "Uwv"


def check(root: str, objects: dict[str, list[str]], table: Layers) -> list[Problem]:
    homes: dict[str, set[str]] = {}
    uses = []
    for path, name, defined in read_symbols(sorted(objects)):
        if defined:
            homes.setdefault(name, set()).add(table.module(os.path.dirname(objects[path][0])))
        else:
            uses.append((objects[path], name))
    reach = {directory: table.reachable(directory) for directory in table.numbers}
    problems = []
    for sources, name in uses:
        directory = table.module(os.path.dirname(sources[0]))
        if name in homes and not homes[name] & reach.get(directory, {directory}):
            home = " or ".join(sorted(homes[name]))
            advice = f"{directory} may not use {name} of {home}: move it down, or pass it in as a callback"
            source = next((s for s in sources if name in read(root, s)), sources[0])
            problems.append(Problem(source, 1, "layer-call", advice))
    return sorted(problems)


def main() -> int:
    parser = argparse.ArgumentParser(description="checks that calls follow the layer table")
    parser.add_argument("--root", default=os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", ".."))
    parser.add_argument("--partial", action="store_true", help="skip sources that have not been built")
    parser.add_argument("build", metavar="BUILD_DIR")
    args = parser.parse_args()

    root, build = os.path.realpath(args.root), os.path.realpath(args.build)
    table = Layers(read(root, "tests/tidy/layers.txt"))
    allow = Allow(read(root, "tests/tidy/tidy.allow", ""))
    objects = find_objects(root, build, table)
    built = {path: sources for path, sources in objects.items() if os.path.exists(path)}
    if not built or (len(built) < len(objects) and not args.partial):
        print(f"symbols: only {len(built)} of {len(objects)} objects are built in {build}; build it first")
        return 1
    problems = [p for p in check(root, built, table) if not allow.covers(p)]
    problems += allow.problems([s for sources in built.values() for s in sources], ["layer-call"])
    for problem in problems:
        print(problem)
    print(f"symbols: {len(built)} objects, {len(problems)} problems")
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
