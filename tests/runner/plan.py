"""Decides which steps a run consists of, from tests/steps.toml and the files in tests/e2e."""
import difflib
import tomllib
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

E2E_SUFFIX = ".test.mjs"


class PlanError(Exception):
    """The step table or the selection is invalid."""


@dataclass
class Step:
    """One command of a test run. tests/steps.toml explains the fields."""

    name: str
    run: str
    needs: list[str] = field(default_factory=list)
    pool: str = "waiting"
    result: str = "count"
    slow: bool = False
    network: bool = False
    priority: bool = False
    timeout: int = 600


def make_step(name: str, fields: dict[str, Any]) -> Step:
    try:
        step = Step(name=name, **fields)
    except TypeError as e:
        raise PlanError(f"step {name}: {e}") from e
    if step.pool not in ("waiting", "computing", "alone"):
        raise PlanError(f"step {name}: unknown pool {step.pool!r}")
    if step.result not in ("count", "ctest", "unittest", "exit", "none"):
        raise PlanError(f"step {name}: unknown result {step.result!r}")
    return step


def variant_steps(variant: str, fields: dict[str, Any], e2e: dict[str, Step]) -> Iterator[Step]:
    """Yields the steps that repeat end-to-end tests under other conditions."""
    own = {key: value for key, value in fields.items() if key not in ("prefix", "files")}
    for name in fields["files"]:
        if name not in e2e:
            raise PlanError(f"the variant {variant} lists {name}, but tests/e2e/{name}{E2E_SUFFIX} does not exist")
        inherited = {key: value for key, value in vars(e2e[name]).items() if key != "name"}
        yield make_step(f"{variant}-{name}", inherited | own | {"run": f"{fields['prefix']} {e2e[name].run}"})


def load(root: Path) -> list[Step]:
    """Returns all steps in the order in which they should start."""
    table = tomllib.loads((root / "tests/steps.toml").read_text())
    listed, e2e = table.get("step", {}), table.get("e2e", {})
    files = sorted(f.name.removesuffix(E2E_SUFFIX) for f in (root / "tests/e2e").glob("*" + E2E_SUFFIX))
    for name in e2e:
        if name not in files:
            raise PlanError(f"tests/steps.toml lists {name} under [e2e], but tests/e2e/{name}{E2E_SUFFIX} does not exist")

    steps: dict[str, Step] = {}
    for name in [*e2e, *(f for f in files if f not in e2e)]:
        defaults = {**table.get("e2e-defaults", {}), "run": f"tests/e2e/run {name}{E2E_SUFFIX}"}
        steps[name] = make_step(name, defaults | e2e.get(name, {}))
    for variant, fields in table.get("e2e-variant", {}).items():
        steps |= {step.name: step for step in variant_steps(variant, fields, steps)}
    for name in listed:
        if name in steps:
            raise PlanError(f"{name} is both a step and an end-to-end test")
    steps = {name: make_step(name, fields) for name, fields in listed.items()} | steps
    for step in steps.values():
        for need in step.needs:
            if need not in steps:
                raise PlanError(f"step {step.name} needs {need}, which does not exist")
    return list(steps.values())


def select(steps: list[Step], only: list[str], with_slow: bool) -> list[Step]:
    """Returns the steps named in `only`, or those of the tier, together with everything that they need."""
    by_name = {step.name: step for step in steps}
    for name in only:
        if name not in by_name:
            close = difflib.get_close_matches(name, by_name, n=1)
            hint = f"Did you mean {close[0]}? " if close else ""
            raise PlanError(f"there is no step named {name}. {hint}script/test --list shows all steps.")
    pending = list(only) or [s.name for s in steps if s.result != "none" and (with_slow or not s.slow)]
    wanted: set[str] = set()
    while pending:
        name = pending.pop()
        if name not in wanted:
            wanted.add(name)
            pending += by_name[name].needs
    return [step for step in steps if step.name in wanted]
