"""Keeps tests/passed.tsv, the last pass of each step, and chooses the slow steps that are due."""
import functools
import subprocess
import time
from dataclasses import dataclass
from pathlib import Path

from plan import PlanError, Step, with_prerequisites

TABLE = "tests/passed.tsv"
HEADER = "step\tcommit\tseconds\n"
OVERDUE_DAYS = 30
DAY_SECONDS = 86400
TIMEOUT_MARGIN = 4  # A timeout allows for a machine four times slower.
SIDE_BY_SIDE = 2  # Steps that wait for servers overlap at least this well.


@dataclass
class Pass:
    commit: str
    seconds: int


@dataclass
class Standing:
    """How a slow step stands against the checkout."""

    step: Step
    changed: list[str]  # What it covers, and has changed since its last pass.
    days: float | None  # Since the commit of that pass, or None if there is none.

    @property
    def overdue(self) -> str:
        """Returns the reason, or nothing."""
        if self.days is None:
            return "no pass is known"
        if self.changed:
            return f"{', '.join(self.changed)} changed"
        return f"it last passed {self.days:.0f} days ago" if self.days > OVERDUE_DAYS else ""


@functools.cache
def git(root: Path, *arguments: str) -> str | None:
    """Returns None without git, a repository or a commit that is named, as in a shallow clone."""
    try:
        return subprocess.run(["git", "-C", root, *arguments], capture_output=True, text=True, check=True).stdout
    except (OSError, subprocess.CalledProcessError):
        return None


def load(root: Path) -> dict[str, Pass]:
    lines = (root / TABLE).read_text().splitlines()[1:] if (root / TABLE).exists() else []
    try:
        return {name: Pass(commit, int(seconds)) for name, commit, seconds in (line.split() for line in lines if line.strip())}
    except ValueError as e:
        raise PlanError(f"{TABLE}: each line needs a step, a commit and whole seconds ({e})") from e


def save(root: Path, passes: dict[str, Pass], steps: list[Step]) -> None:
    names = sorted(step.name for step in steps if step.name in passes)
    (root / TABLE).write_text(HEADER + "".join(f"{name}\t{passes[name].commit}\t{passes[name].seconds}\n" for name in names))


def record(root: Path, steps: list[Step], step: Step, commit: str, seconds: float) -> None:
    passes = load(root)
    # A prerequisite that finds its work done says nothing about the time that it can take.
    least = passes[step.name].seconds if step.name in passes and not step.is_test else 0
    passes[step.name] = Pass(commit, max(least, round(seconds)))
    save(root, passes, steps)


def clean_commit(root: Path) -> str | None:
    """Returns the commit that is checked out, unless the files differ from it."""
    git.cache_clear()
    if git(root, "status", "--porcelain", "--", ".", f":!{TABLE}") != "":
        return None
    return (git(root, "rev-parse", "HEAD") or "")[:12] or None


def standing(root: Path, step: Step, last: Pass | None) -> Standing:
    if not last or not (date := git(root, "log", "-1", "--format=%ct", last.commit, "--")):
        return Standing(step, [], None)
    files = (git(root, "diff", "--name-only", "--no-renames", last.commit, "--", ".", f":!{TABLE}") or "").splitlines()
    changed = [path for path in step.covers if any(Path(file).is_relative_to(path) for file in files)]
    return Standing(step, changed, (time.time() - int(date)) / DAY_SECONDS)


def by_urgency(root: Path, steps: list[Step], passes: dict[str, Pass]) -> list[Standing]:
    """Returns the slow tests: those whose folders changed or that never passed, then the others. The oldest come first."""
    slow = [standing(root, step, passes.get(step.name)) for step in steps if step.is_test and step.tier == "slow"]
    return sorted(slow, key=lambda s: (False, -float("inf")) if s.days is None else (not s.changed, -s.days))


def expected_seconds(step: Step, passes: dict[str, Pass]) -> float:
    return passes[step.name].seconds if step.name in passes else step.timeout / TIMEOUT_MARGIN


def choose(root: Path, steps: list[Step], passes: dict[str, Pass], seconds: float) -> list[str]:
    """Returns the most urgent steps that fit into the time, together with what they need."""
    head = clean_commit(root)
    chosen: list[str] = []
    counted: set[str] = set()
    for candidate in by_urgency(root, steps, passes):
        name = candidate.step.name
        if name in passes and passes[name].commit == head:
            continue
        more = [step for step in with_prerequisites(steps, [name]) if step.name not in counted]
        cost = sum(expected_seconds(step, passes) / (SIDE_BY_SIDE if step.pool == "waiting" else 1) for step in more)
        if cost <= seconds:
            seconds -= cost
            chosen.append(name)
            counted |= {step.name for step in more}
    return chosen
