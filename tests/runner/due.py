"""Remembers the commit on which each slow step last passed in this checkout, and chooses the steps that are due."""
import functools
import math
import subprocess
import time
from dataclasses import dataclass
from pathlib import Path

from plan import Step, duration, with_prerequisites

PASSES = "build/passed"  # It has a file for each step, so runs at the same time lose nothing.
OVERDUE_DAYS = 30
DAY_SECONDS = 86400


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


def last_pass(root: Path, step: Step) -> str:
    """Returns the commit, or nothing."""
    file = root / PASSES / step.name
    return file.read_text().strip() if file.exists() else ""


def record(root: Path, step: Step, commit: str) -> None:
    (root / PASSES).mkdir(parents=True, exist_ok=True)
    (root / PASSES / step.name).write_text(commit + "\n")


def forget(root: Path, step: Step) -> None:
    (root / PASSES / step.name).unlink(missing_ok=True)


def clean_commit(root: Path) -> str | None:
    """Returns the commit that is checked out, unless the files differ from it."""
    git.cache_clear()
    if git(root, "status", "--porcelain") != "":
        return None
    return (git(root, "rev-parse", "HEAD") or "")[:12] or None


def changed_since(root: Path, commit: str) -> list[str]:
    return (git(root, "diff", "--name-only", "--no-renames", commit, "--") or "").splitlines()


def standing(root: Path, step: Step) -> Standing:
    commit = last_pass(root, step)
    if not commit or not (date := git(root, "log", "-1", "--format=%ct", commit, "--")):
        return Standing(step, [], None)
    return Standing(step, covered(step, changed_since(root, commit)), (time.time() - int(date)) / DAY_SECONDS)


def covered(step: Step, files: list[str]) -> list[str]:
    return [path for path in step.covers if any(f"{file}/".startswith(f"{path}/") for file in files)]


def last_release(root: Path) -> str:
    return (root / "tests/last-release").read_text().strip()


def by_urgency(root: Path, steps: list[Step]) -> list[Standing]:
    """Returns the slow tests: those whose folders changed, then the others. The oldest come first.

    A fresh clone knows no pass, so there the changes since the last release count.
    """
    files = changed_since(root, last_release(root))
    slow = [standing(root, step) for step in steps if step.is_test and step.tier == "slow"]
    return sorted(slow, key=lambda s: (not covered(s.step, files), -math.inf) if s.days is None else (not s.changed, -s.days))


def choose(root: Path, steps: list[Step], seconds: float) -> list[str]:
    """Returns the most urgent steps that fit into the time, together with what they need."""
    head = clean_commit(root)
    chosen: list[str] = []
    for step in (candidate.step for candidate in by_urgency(root, steps)):
        if last_pass(root, step) != head and duration(with_prerequisites(steps, [*chosen, step.name])) <= seconds:
            chosen.append(step.name)
    return chosen
