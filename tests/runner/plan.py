"""Decides which steps a run consists of, from tests/steps.toml and the files in tests/e2e."""
import difflib
import re
import tomllib
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from fnmatch import fnmatchcase
from itertools import takewhile
from pathlib import Path
from typing import Any

E2E, E2E_SUFFIX = "tests/e2e", ".test.mjs"
SIDE_BY_SIDE = 2  # Steps that wait for servers overlap at least this well.
TIERS = ("quick", "ci", "slow")
CHOICES = {"tier": TIERS, "pool": ("waiting", "computing", "alone"), "result": ("count", "ctest", "unittest", "exit", "none")}


class PlanError(Exception):
    """The step table or the selection is invalid."""


@dataclass
class Skip:
    """A skip that the step table allows."""

    message: str
    reason: str
    steps: list[str] = field(default_factory=lambda: ["*"])
    unprivileged: bool = False
    incomplete: bool = False


@dataclass
class Step:
    """One command of a test run. tests/steps.toml explains the fields."""

    name: str
    run: str
    needs: list[str] = field(default_factory=list)
    tier: str = "quick"
    build: str = ""
    covers: list[str] = field(default_factory=list)
    pool: str = "waiting"
    result: str = "count"
    network: bool = False
    priority: bool = False
    timeout: int = 600
    seconds: int = 10
    zones: list[str] = field(default_factory=list)
    replaces: bool = False
    file: str = ""  # Of an end-to-end test, from the root.

    @property
    def is_test(self) -> bool:
        return self.result != "none"

    @property
    def is_variant(self) -> bool:
        return bool(self.file) and Path(self.file).name != self.name + E2E_SUFFIX

    @property
    def prerequisites(self) -> list[str]:
        building = "build" if self.build == "dev" else f"build-{self.build}"
        return [building, *self.needs] if self.build else self.needs


def read_table(root: Path) -> dict[str, Any]:
    return tomllib.loads((root / "tests/steps.toml").read_text())


def make_step(name: str, *layers: dict[str, Any]) -> Step:
    """A later layer replaces the fields of an earlier one, but adds to its lists."""
    fields: dict[str, Any] = {}
    for layer in layers:
        fields |= {key: fields.get(key, []) + value if isinstance(value, list) else value for key, value in layer.items()}
    fields["name"] = name
    try:
        step = Step(**fields)
    except TypeError as e:
        raise PlanError(f"step {name}: {e}") from e
    for key, choices in CHOICES.items():
        if getattr(step, key) not in choices:
            raise PlanError(f"step {name}: unknown {key} {getattr(step, key)!r}")
    return step


def e2e_files(root: Path) -> dict[str, str]:
    """Returns the path of each end-to-end file by its step's name, which does not include the folder."""
    files: dict[str, str] = {}
    for pattern in ("*", "*/*"):
        for file in sorted((root / E2E).glob(pattern + E2E_SUFFIX)):
            name, path = file.name.removesuffix(E2E_SUFFIX), str(file.relative_to(root))
            if files.setdefault(name, path) != path:
                raise PlanError(f"{files[name]} and {path} would both be the step {name}")
    return files


def opening_sentence(file: Path) -> str:
    comment = " ".join(line[2:].strip() for line in takewhile(lambda line: line.startswith("//"), file.read_text().splitlines()))
    return re.split(r"(?<=\.) ", comment)[0]


def e2e_steps(root: Path, table: dict[str, Any]) -> Iterator[Step]:
    files = e2e_files(root)
    listed = {}
    for tier, entries in table.get("e2e", {}).items():
        for name, fields in entries.items():
            if name not in files:
                raise PlanError(f"tests/steps.toml lists {name}, but {name}{E2E_SUFFIX} does not exist in {E2E}")
            listed[name] = (tier, fields)
    defaults = table.get("e2e-defaults", {})
    for name, path in files.items():
        tier, fields = listed.get(name, ("quick", {}))
        own = {"tier": tier, "run": f"tests/e2e/run {name}{E2E_SUFFIX}", "covers": [path], "file": path}
        yield make_step(name, own, defaults.get(tier, {}), fields)


def variant_steps(variant: str, fields: dict[str, Any], e2e: dict[str, Step]) -> Iterator[Step]:
    """Yields the steps that repeat end-to-end tests under other conditions."""
    own = {key: value for key, value in fields.items() if key not in ("prefix", "files")}
    for name in fields.get("files") or [step.name for step in e2e.values() if step.build == "dev"]:
        if name not in e2e:
            raise PlanError(f"the variant {variant} lists {name}, but {name}{E2E_SUFFIX} does not exist in {E2E}")
        yield make_step(f"{variant}-{name}", vars(e2e[name]), own, {"run": f"{fields.get('prefix', '')} {e2e[name].run}".strip()})


def section_steps(table: dict[str, Any], section: str, steps: list[Step]) -> Iterator[tuple[str, Step]]:
    """Yields each key of a section with the steps that its shell patterns match."""
    for key, patterns in table.get(section, {}).items():
        for pattern in patterns:
            if not (matching := [step for step in steps if fnmatchcase(step.name, pattern)]):
                raise PlanError(f"[{section}] lists {pattern} for {key}, which matches no step")
            yield from ((key, step) for step in matching)


def load(root: Path) -> list[Step]:
    table = read_table(root)
    e2e = {step.name: step for step in e2e_steps(root, table)}
    steps = [*(make_step(name, fields) for name, fields in table.get("step", {}).items()), *e2e.values()]
    originals = {step.name: step.name for step in steps}
    for variant, fields in table.get("e2e-variant", {}).items():
        for step in variant_steps(variant, fields, e2e):
            steps.append(step)
            originals[step.name] = step.name.removeprefix(f"{variant}-")
    names = [step.name for step in steps]
    for path, step in section_steps(table, "covered", steps):
        step.covers.append(path)
    for zone, step in section_steps(table, "zones", steps):
        step.zones.append(zone)
    times = {step.name: int(seconds) for seconds, step in section_steps(table, "seconds", steps)}
    for step in steps:
        step.seconds = times.get(step.name) or times.get(originals[step.name], step.seconds)
    for step in steps:
        if names.count(step.name) > 1:
            raise PlanError(f"there are two steps named {step.name}")
        for need in step.prerequisites:
            if need not in names:
                raise PlanError(f"step {step.name} needs {need}, which does not exist")
        for path in step.covers:
            if not (root / path).exists():
                raise PlanError(f"step {step.name} covers {path}, which does not exist")
    return steps


def load_skips(root: Path) -> list[Skip]:
    try:
        return [Skip(**fields) for fields in read_table(root).get("skip", [])]
    except TypeError as e:
        raise PlanError(f"an allowed skip: {e}") from e


def with_prerequisites(steps: list[Step], names: Iterable[str]) -> list[Step]:
    """Returns the named steps in the given order, each after all that it needs."""
    by_name = {step.name: step for step in steps}
    wanted: dict[str, Step] = {}

    def add(name: str, path: tuple[str, ...]) -> None:
        if name in path:
            raise PlanError(f"these steps need each other: {', '.join(path)}")
        if name not in by_name:
            close = difflib.get_close_matches(name, [*by_name, *(f"{Path(s.file).parent.name}/" for s in steps if s.file)], n=1)
            hint = f"Did you mean {close[0]}? " if close else ""
            raise PlanError(f"there is no step named {name}. {hint}script/test --list shows all steps.")
        if name not in wanted:
            for need in by_name[name].prerequisites:
                add(need, (*path, name))
            wanted[name] = by_name[name]

    for name in names:
        add(name, ())
    return list(wanted.values())


def without_replaced(steps: list[Step], planned: list[Step]) -> list[Step]:
    files = {step.file for step in planned if step.replaces}
    return [step for step in steps if step.file not in files or step.is_variant]


def up_to(steps: list[Step], tier: str) -> list[Step]:
    """Returns the tests of a tier and of those before it."""
    tests = [step for step in steps if step.is_test and TIERS.index(step.tier) <= TIERS.index(tier)]
    return without_replaced(tests, tests)


def named(steps: list[Step], word: str, tier: str) -> list[str]:
    """Returns the steps that a step's name, a file or a folder stands for. A folder means its tests up to the tier."""
    if word.endswith(E2E_SUFFIX) or any(step.name == word for step in steps):
        return [Path(word).name.removesuffix(E2E_SUFFIX)]
    inside = [step for step in steps if word and step.file and {Path(word), Path(E2E, word)} & set(Path(step.file).parents)]
    if inside and not up_to(inside, tier):
        raise PlanError(f"the folder {word} has no test in the {tier} tier. Add --ci or --all.")
    return longest_first(up_to(inside, tier)) or [word]


def longest_first(steps: Iterable[Step]) -> list[str]:
    """Returns the names in the order in which no long step runs by itself at the end."""
    return [step.name for step in sorted(steps, key=lambda step: -step.seconds)]


def duration(steps: Iterable[Step]) -> float:
    """Estimates the seconds that the steps take together."""
    return sum(step.seconds / (SIDE_BY_SIDE if step.pool == "waiting" else 1) for step in steps)


def shards(steps: list[Step], names: list[str], count: int) -> list[list[str]]:
    """Divides the named steps into parts that take about equally long, each with its own prerequisites."""
    needed = {name: {step.name: step for step in with_prerequisites(steps, [name])} for name in names}
    loads: list[dict[str, Step]] = [{} for _ in range(count)]
    place = {}
    for name in sorted(names, key=lambda name: -duration(needed[name].values())):
        totals = [duration((load | needed[name]).values()) for load in loads]
        place[name] = totals.index(min(totals))
        loads[place[name]] |= needed[name]
    return [[name for name in names if place[name] == i] for i in range(count)]
