"""Includes point down (layers.txt), and the headers of others have one home each (homes.txt)."""
from collections.abc import Iterator
from fnmatch import fnmatch

from problem import Problem
from source import Source


def rows(text):
    for number, line in enumerate(text.split("\n"), 1):
        if line.strip() and not line.startswith("#"):
            yield number, line.split()


class Layers:
    def __init__(self, text, name="tests/tidy/layers.txt"):
        self.numbers = {}
        self.allowed = {}
        self.broken = []
        self.parts = {row[0]: set(row[2:]) for _, row in rows(text) if row[1] == "part"}
        table = [(line, row) for line, row in rows(text) if row[1] != "part"]
        for line, row in table:
            if row[0] in self.numbers:
                self.broken.append(Problem(name, line, "layer-table", f"{row[0]} has two rows: merge them"))
            self.numbers[row[0]] = int(row[1])
        for line, (directory, number, *names) in table:
            allowed = {directory}
            for name_ in names:
                allowed |= self.expand(directory, name_)
            self.allowed[directory] = allowed
            for other in sorted(allowed - {directory}):
                if self.numbers.get(other, 99) >= int(number):
                    advice = f"{directory} may not name {other}: its number is not smaller"
                    self.broken.append(Problem(name, line, "layer-table", advice))

    def module(self, directory: str) -> str:
        """Returns the parent of a part, or else the directory itself."""
        return directory.rpartition("/")[0] if directory in self.parts else directory

    def expand(self, directory, pattern):
        if "*" not in pattern:
            return {pattern}
        below = self.numbers[directory]
        return {d for d, n in self.numbers.items() if fnmatch(d, pattern) and n < below}

    def reachable(self, directory):
        """The directories that @directory may use, directly or through their headers."""
        found, todo = set(), [directory]
        while todo:
            one = todo.pop()
            if one not in found:
                found.add(one)
                todo += self.allowed.get(one, ())
        return found

    def owns(self, path):
        """Whether @path is product code: in a top folder that the table names."""
        return path.split("/", 1)[0] in {d.split("/", 1)[0] for d in self.numbers}


class Homes:
    def __init__(self, text):
        self.rows = [(row[0], row[1:]) for _, row in rows(text)]

    def of(self, header):
        for name, homes in self.rows:
            if header == name or (name.endswith("/") and header.startswith(name)):
                return homes
        return None


def check(source, layers, homes):
    if not layers.owns(source.path):
        return
    if layers.module(source.directory) not in layers.numbers:
        advice = f"add {source.directory} to tests/tidy/layers.txt, or move the file"
        yield Problem(source.path, 1, "layer", advice)
        return
    for line, quoted, path in source.includes():
        if quoted:
            yield from check_own(source, layers, line, path)
            yield from check_part(source, layers, line, path)
        else:
            yield from check_foreign(source, layers, homes, line, path)


def check_own(source, layers, line, path):
    own, target = layers.module(source.directory), layers.module(path.rpartition("/")[0])
    if target not in layers.numbers:
        advice = f'write the path from the project\'s root, as in "base/check.h", not "{path}"'
        yield Problem(source.path, line, "include", advice)
    elif target not in layers.allowed[own]:
        allowed = " ".join(sorted(layers.allowed[own]))
        advice = f"{source.directory} may not know {target}, only: {allowed}"
        yield Problem(source.path, line, "layer", advice)
    elif path.endswith("_i.h") and target != own:
        advice = f"{path} is internal to {target}: use its public header"
        yield Problem(source.path, line, "layer", advice)


def check_part(source: Source, layers: Layers, line: int, path: str) -> Iterator[Problem]:
    part, _, header = path.rpartition("/")
    module, _, name = part.rpartition("/")
    if part not in layers.parts or part == source.directory:
        return
    is_sibling = source.directory in layers.parts and layers.module(source.directory) == module
    if header not in layers.parts[part]:
        yield Problem(source.path, line, "layer", f"{header} is not in the interface of {part} (layers.txt)")
    elif is_sibling and f"../{name}" not in layers.parts[source.directory]:
        yield Problem(source.path, line, "layer", f"{source.directory} may not know {part} (layers.txt)")


def check_foreign(source, layers, homes, line, path):
    allowed = homes.of(path)
    if allowed is None or layers.module(source.directory) in allowed or source.path in allowed:
        return
    advice = f"<{path}> lives in {' '.join(allowed)} only: go through that module"
    yield Problem(source.path, line, "third-party", advice)
