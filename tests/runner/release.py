"""Decides whether the checked-out code has passed the steps that a release needs."""
from pathlib import Path

import due
from plan import PlanError, Step, read_table, section_steps
from report import show

NOT_PRODUCT = ("tests/", "docs/", ".github/", ".ci/")


def steps_of(root: Path, steps: list[Step]) -> list[Step]:
    listed = [step for _, step in section_steps(read_table(root), "release", steps)]
    if not listed or any(step.tier != "slow" for step in listed):
        raise PlanError("[release] in tests/steps.toml must list slow steps")
    return listed


def lack(root: Path, step: Step) -> str:
    """Returns why the step must still run, or nothing. Any change of the product voids a pass, whatever the step covers."""
    standing = due.standing(root, step)
    if standing.days is None:
        return standing.overdue
    files = due.changed_since(root, due.last_pass(root, step))
    changed = [file for file in files if not file.startswith(NOT_PRODUCT) and not file.endswith(".md")] + standing.changed
    return f"{changed[0]} changed after it passed" if changed else ""


def show_status(root: Path, steps: list[Step]) -> bool:
    """Returns whether all have passed."""
    listed = steps_of(root, steps)
    lacking = [f"{step.name:32}{why}" for step in listed if (why := lack(root, step))]
    if lacking:
        show("\n".join(lacking))
        show(f"This code has NOT passed {len(lacking)} of the release's {len(listed)} steps. script/test --release runs them.")
    else:
        show(f"This code has passed all {len(listed)} steps of a release.")
    return not lacking
