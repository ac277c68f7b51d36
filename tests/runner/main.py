"""Builds Quorate and runs its tests.

Without options this is the quick tier: one optimized build, with the unit tests, the fuzz corpora, the simulator and the
end-to-end tests. tests/steps.toml defines the steps. Each step's output is in build/test/NAME.log. The last line is
`N passed, N failed[, N skipped]`, and the exit code is 0 when nothing failed. A skip is a failure unless that table allows it.
"""
import argparse
import contextlib
import math
import os
import signal
import sys
import tempfile
import time
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

import due
import plan
import release
import skips
import stress
from execute import SLOTS_MAX, Execution, Outcome, can_isolate
from report import Report, show
from schedule import run_all

ROOT = Path(__file__).resolve().parents[2]
JOBS = min(3 * len(os.sched_getaffinity(0)), SLOTS_MAX)
# With --ci, builds and linters use all idle time, so more tests at once would only make each other wait.
CI_JOBS = min(2 * len(os.sched_getaffinity(0)), SLOTS_MAX)


def run(root: Path, planned: list[plan.Step], jobs: int, seconds: float, review: Callable[[Outcome], Outcome]) -> Report:
    """Runs steps of the checkout at `root`. `review` sees each outcome, and may change it."""
    allowed, report = plan.load_skips(root), Report(planned)
    logs = root / "build/test"
    logs.mkdir(parents=True, exist_ok=True)
    for log in logs.glob("*.log"):
        log.unlink()
    if not can_isolate():
        show("Network namespaces are unavailable to this user, so the tests share this machine's loopback interface.")
    with (
        tempfile.TemporaryDirectory(prefix="quorate-", ignore_cleanup_errors=True) as scratch,
        contextlib.closing(run_all(
            planned, {"waiting": jobs, "computing": 2}, lambda step, slot: Execution(step, root, Path(scratch), slot, show),
            lambda outcome: review(skips.enforce(outcome, allowed)), report.show_running, time.monotonic() + seconds)) as ended,
    ):
        os.chmod(scratch, 0o711)  # Tests that run as root start servers that switch to another user.
        for outcome in ended:
            report.add(outcome)
    (logs / "times.tsv").write_text("".join(f"{o.step.name}\t{o.seconds:.1f}\t{o.cpu_seconds:.1f}\n" for o in report.outcomes))
    return report


def run_and_record(args: argparse.Namespace, steps: list[plan.Step], planned: list[plan.Step]) -> int:
    has_slow = any(step.tier == "slow" for step in planned)
    commit = due.clean_commit(ROOT) if has_slow else None

    def record(outcome: Outcome) -> Outcome:
        nonlocal commit
        if commit and due.clean_commit(ROOT) != commit:
            commit = None
        if commit and outcome.step.tier == "slow":
            if outcome.count.failed:
                due.forget(ROOT, outcome.step)
            elif outcome.has_passed and not any(rule.incomplete for rule in outcome.excuses):
                due.record(ROOT, outcome.step, commit)
        return outcome

    report = run(ROOT, planned, args.jobs, args.due * 60 if args.due else math.inf, record)
    if has_slow and not commit:
        show("\nThe checkout differs from its commit, so not all passes were recorded.")
    if has_slow and not args.release:
        overdue = sum(bool(s.overdue) for s in due.by_urgency(ROOT, steps))
        show(f"\n{overdue} slow steps are still overdue. script/test --overdue names them.")
    is_complete = not args.release or release.show_status(ROOT, steps)
    return int(report.finish(steps).failed > 0 or not is_complete)


def run_under_stress(args: argparse.Namespace, steps: list[plan.Step], planned: list[plan.Step]) -> int:
    """Builds and downloads without load. It ends with the first round that fails, so that its logs remain."""
    report = run(ROOT, [step for step in planned if not step.is_test], args.jobs, math.inf, lambda outcome: outcome)
    if any(outcome.count.failed for outcome in report.outcomes):
        return int(report.finish(steps).failed > 0)
    tests = [replace(step, run=step.run if step.is_test else "true", priority=False) for step in planned]
    with stress.applied():
        for number in range(args.stress):
            show(f"\nRound {number + 1} of {args.stress}, under load and with random pauses")
            if run(ROOT, tests, args.jobs, math.inf, lambda outcome: outcome).finish(steps).failed:
                return 1
    return 0


def choose(args: argparse.Namespace, steps: list[plan.Step]) -> list[str]:
    if args.due is not None:
        return due.choose(ROOT, steps, args.due * 60)
    if args.release:
        return plan.longest_first(step for step in release.steps_of(ROOT, steps) if release.lack(ROOT, step))
    tier = "slow" if args.all else "ci" if args.ci else "quick"
    names = [name for word in args.only for name in plan.named(steps, word, tier)] or plan.longest_first(plan.up_to(steps, tier))
    return plan.shards(steps, names, args.shard[1])[args.shard[0] - 1] if args.shard else names


def show_list(steps: list[plan.Step]) -> None:
    marks = {"quick": "", "ci": "(--ci)", "slow": "(--all)"}
    for step in steps:
        about = step.file.removeprefix(f"{plan.E2E}/")
        if step.file and not step.is_variant:
            about += f": {plan.opening_sentence(ROOT / step.file)}"
        show(f"{step.name:31} {marks[step.tier] if step.is_test else '(prerequisite)':7} {about}".rstrip())


def show_overdue(steps: list[plan.Step]) -> None:
    overdue = [s for s in due.by_urgency(ROOT, steps) if s.overdue]
    for standing in overdue:
        show(f"{standing.step.name:32}{standing.overdue}")
    show(f"{len(overdue)} slow steps are overdue." + (" Run them with script/test --due MINUTES." if overdue else ""))


def shard(text: str) -> tuple[int, int]:
    index, count = map(int, text.split("/"))
    if not 1 <= index <= count:
        raise ValueError(text)
    return index, count


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser("script/test", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    which = parser.add_mutually_exclusive_group()
    which.add_argument("--ci", action="store_true", help="add sanitizers, browser tests, the gate and linters, as .ci/run does")
    which.add_argument("--due", type=float, metavar="MINUTES", help="run the most urgent slow steps that fit into this time")
    which.add_argument("--overdue", action="store_true", help="print the slow steps that are overdue, and why, and exit")
    which.add_argument("--release", action="store_true", help="run those of a release's steps that this code has not passed yet")
    which.add_argument("--release-status", action="store_true", help="print those steps, and exit with 1 if there are any")
    parser.add_argument("--shard", type=shard, metavar="I/N", help="run only part I of N, such as 2/8")
    parser.add_argument("--all", action="store_true", help="run the steps of all tiers, which takes many hours")
    parser.add_argument("--only", action="append", default=[], metavar="NAME",
                        help="run only this step, or this folder of tests/e2e, such as budgets/; may be repeated")
    parser.add_argument("--stress", type=int, nargs="?", const=1, metavar="ROUNDS",
                        help="run the tests under CPU and disk load, and pause their processes at random")
    parser.add_argument("--list", action="store_true",
                        help="print all steps, or those that --due, --only, --release or --shard chooses")
    parser.add_argument("--jobs", type=int, metavar="N", help=f"end-to-end tests at a time ({JOBS}, or {CI_JOBS} with --ci)")
    args = parser.parse_args()
    if args.jobs is None:
        args.jobs = CI_JOBS if args.ci else JOBS
    if args.jobs < 1:
        parser.error("--jobs must be at least 1")
    if args.stress is not None and (args.stress < 1 or args.due or args.release):
        parser.error("--stress needs a positive number of rounds, and does not go with --due or --release")
    if args.due is not None and not args.due > 0:
        parser.error("--due needs a positive number of minutes")
    if (args.due or args.release) and (args.all or args.only or args.shard):
        parser.error("--due and --release choose the steps themselves, so they do not go with --all, --only or --shard")
    return args


def main() -> int:
    args = parse_arguments()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        steps = plan.load(ROOT)
        if args.list:
            signal.signal(signal.SIGPIPE, signal.SIG_DFL)
            is_chosen = args.due or args.only or args.release or args.shard
            show_list(plan.with_prerequisites(steps, choose(args, steps)) if is_chosen else steps)
            return 0
        if args.overdue:
            show_overdue(steps)
            return 0
        planned = plan.with_prerequisites(steps, choose(args, steps))
        if args.release and not due.clean_commit(ROOT):
            raise plan.PlanError("a release's steps count only for a commit, so commit your changes first")
        if args.release_status or (args.release and not planned):
            return int(not release.show_status(ROOT, steps))
        if not planned and args.due:
            show(f"No slow step that is due fits into {args.due:g} minutes, with its builds.")
            show_overdue(steps)
            return 0
        return (run_under_stress if args.stress else run_and_record)(args, steps, planned)
    except plan.PlanError as e:
        print(f"script/test: {e}", file=sys.stderr)
        return 2
    except KeyboardInterrupt:
        return 130


if __name__ == "__main__":
    sys.exit(main())
