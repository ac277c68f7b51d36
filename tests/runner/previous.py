"""Runs the end-to-end tests of the last release's .ci/run that need no browser or sanitizer against the programs in build/dev.

A test may fail only if tests/corrected.toml lists it. Each file's output is in build/previous-release/build/test.
"""
import argparse
import math
import os
import signal
import subprocess
import sys
import tomllib
from dataclasses import dataclass, replace
from pathlib import Path

import due
import plan
from execute import Outcome
from main import JOBS, ROOT, run
from results import Count, count_plain

RELEASED_COMPATIBILITY_LEVEL = "1"  # That of the last release's new clusters.


@dataclass
class Correction:
    """tests/corrected.toml explains the fields."""

    file: str
    test: str
    error: str
    why: str


def load_corrections(root: Path, files: list[str]) -> list[Correction]:
    try:
        entries = tomllib.loads((root / "tests/corrected.toml").read_text()).get("corrected", [])
        corrections = [Correction(**fields) for fields in entries]
    except (TypeError, tomllib.TOMLDecodeError) as e:
        raise plan.PlanError(f"tests/corrected.toml: {e}") from e
    for correction in corrections:
        if correction.file not in files or not all(vars(correction).values()):
            raise plan.PlanError(f"tests/corrected.toml: '{correction.test}' has an empty field, or a file that is not run")
    return corrections


def excuse(outcome: Outcome, corrections: list[Correction]) -> Outcome:
    """Counts a file's failures as skips if all of them are listed. An entry without its failure is a failure itself."""
    if outcome.problems or not count_plain(outcome.output):
        return outcome
    unused = own = [c for c in corrections if c.file == outcome.step.name]
    failures = ("\n" + outcome.output).split("\nFAIL ")[1:]
    for failure in failures:
        test, *lines = failure.splitlines()
        error = "\n".join(line for line in lines if line.startswith("  | "))
        if not (matching := [c for c in own if c.test == test and c.error in error]):
            outcome.problems.append(f"not in tests/corrected.toml: {test}")
        unused = [c for c in unused if c not in matching]
    if failures and not outcome.problems:
        outcome.count = Count(outcome.count.passed, 0, outcome.count.skipped + outcome.count.failed)
        outcome.excuses.append(plan.Skip("", "They expect a result that has been corrected (tests/corrected.toml)."))
    for correction in unused:
        if f"SKIP {correction.test}: " not in outcome.output:
            outcome.problems.append(f"does not fail as tests/corrected.toml says: {correction.test}")
            outcome.count += Count(failed=1)
    return outcome


def check_out(root: Path) -> Path:
    """Returns a checkout of the last release whose build/dev is the present build."""
    tree, name = root / "build/previous-release", due.last_release(root)
    if not (commit := due.git(root, "rev-parse", "--verify", f"{name}^{{commit}}")):
        raise plan.PlanError(f"this checkout does not have commit {name} in its history. Run: git fetch --unshallow")
    if not tree.exists():
        subprocess.run(["git", "clone", "--quiet", "--shared", "--no-checkout", root, tree], check=True)
    subprocess.run(["git", "-C", tree, "checkout", "--quiet", "--force", "--detach", commit.strip()], check=True)
    for patch in sorted((root / "tests/corrected").glob("*.patch")):
        if subprocess.run(["git", "-C", tree, "apply", "--index", patch], check=False).returncode:
            raise plan.PlanError(f"{patch.relative_to(root)} does not apply to {name}")
    (tree / "build").mkdir(exist_ok=True)
    (tree / "build/dev").unlink(missing_ok=True)
    (tree / "build/dev").symlink_to(Path(os.environ.get("QUORATE_BUILD", root / "build/dev")).resolve())
    return tree


def run_files(files: list[str], jobs: int) -> int:
    tree = check_out(ROOT)
    released, present = plan.load(tree), {step.name: step for step in plan.load(ROOT)}
    steps = [step for step in released if not step.is_test]
    # The clusters behave as if they had been upgraded from that release.
    os.environ.update(QUORATE_COMPATIBILITY_LEVEL=RELEASED_COMPATIBILITY_LEVEL, QUORATE_TEST_LONG="1")
    for step in released:
        if step.file and step.tier != "slow" and step.build == "dev" and "ci-tools" not in step.needs:
            today = present.get(step.name, step)
            steps.append(replace(step, build="", seconds=today.seconds, zones=today.zones))
    names = plan.longest_first(step for step in steps if step.is_test)
    corrections = load_corrections(ROOT, names)
    planned = plan.with_prerequisites(steps, [Path(file).name.removesuffix(plan.E2E_SUFFIX) for file in files] or names)
    total = run(tree, planned, jobs, math.inf, lambda outcome: excuse(outcome, corrections)).finish([])
    # The skips have been judged and explained here, so the runner of this step gets a count without them.
    print(f"The logs are under {tree}. Without the skipped tests:\n{Count(total.passed, total.failed)}")
    return int(total.failed > 0)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("files", nargs="*", metavar="FILE", help="such as sdk or sdk.test.mjs (default: all)")
    parser.add_argument("--jobs", type=int, default=JOBS, choices=range(1, 10), metavar="N", help="files at a time")
    arguments = parser.parse_args()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        sys.exit(run_files(arguments.files, arguments.jobs))
    except plan.PlanError as problem:
        sys.exit(f"previous-release: {problem}")
    except KeyboardInterrupt:
        sys.exit(130)
