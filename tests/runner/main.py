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
from pathlib import Path

import due
import plan
import skips
from execute import SLOTS_MAX, Execution, can_isolate
from report import Report, show
from schedule import run_all

ROOT = Path(__file__).resolve().parents[2]


def run(steps: list[plan.Step], planned: list[plan.Step], jobs: int, seconds: float) -> int:
    allowed, report = plan.load_skips(ROOT), Report(planned)
    logs = ROOT / "build/test"
    logs.mkdir(parents=True, exist_ok=True)
    for log in logs.glob("*.log"):
        log.unlink()
    if not can_isolate():
        show("Network namespaces are unavailable to this user, so the tests share this machine's loopback interface.")
    # The other tiers run all the time, and should leave the checkout as it is.
    records = any(step.is_test and step.tier == "slow" for step in planned)
    commit = due.clean_commit(ROOT) if records else None
    with (
        tempfile.TemporaryDirectory(prefix="quorate-", ignore_cleanup_errors=True) as scratch,
        contextlib.closing(run_all(
            planned, {"waiting": jobs, "computing": 2}, lambda step, slot: Execution(step, ROOT, Path(scratch), slot, show),
            lambda outcome: skips.enforce(outcome, allowed), report.show_running, time.monotonic() + seconds)) as ended,
    ):
        os.chmod(scratch, 0o711)  # Tests that run as root start servers that switch to another user.
        for outcome in ended:
            report.add(outcome)
            if commit and due.clean_commit(ROOT) != commit:
                commit = None
            if commit and outcome.has_passed and not any(rule.incomplete for rule in outcome.excuses):
                due.record(ROOT, steps, outcome.step, commit, outcome.seconds)
    (logs / "times.tsv").write_text("".join(f"{o.step.name}\t{o.seconds:.1f}\t{o.cpu_seconds:.1f}\n" for o in report.outcomes))
    if records:
        overdue = sum(bool(s.overdue) for s in due.by_urgency(ROOT, steps, due.load(ROOT)))
        show(f"\nCommit {due.TABLE}, which has the passes." if commit
             else f"\nThe checkout differs from its commit, so {due.TABLE} does not have all passes.")
        show(f"{overdue} slow steps are still overdue. script/test --overdue names them.")
    return int(report.finish(steps).failed > 0)


def choose(args: argparse.Namespace, steps: list[plan.Step]) -> list[str]:
    passes = due.load(ROOT)
    if args.due is not None:
        return due.choose(ROOT, steps, passes, args.due * 60)
    if args.only:
        return list(args.only)
    # The long steps start first, so that none of them runs by itself at the end.
    tests = plan.up_to(steps, "slow" if args.all else "ci" if args.ci else "quick")
    return [step.name for step in sorted(tests, key=lambda step: -due.expected_seconds(step, passes))]


def show_overdue(steps: list[plan.Step]) -> None:
    overdue = [s for s in due.by_urgency(ROOT, steps, due.load(ROOT)) if s.overdue]
    for standing in overdue:
        show(f"{standing.step.name:32}{standing.overdue}")
    show(f"{len(overdue)} slow steps are overdue." + (" Run them with script/test --due MINUTES." if overdue else ""))


def parse_arguments() -> argparse.Namespace:
    jobs = min(3 * len(os.sched_getaffinity(0)), SLOTS_MAX)
    parser = argparse.ArgumentParser("script/test", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    which = parser.add_mutually_exclusive_group()
    which.add_argument("--ci", action="store_true", help="add sanitizers, browser tests, the gate and linters, as .ci/run does")
    which.add_argument("--due", type=float, metavar="MINUTES", help="run the most urgent slow steps that fit into this time")
    which.add_argument("--overdue", action="store_true", help="print the slow steps that are overdue, and why, and exit")
    parser.add_argument("--all", action="store_true", help="run the steps of all tiers, which takes many hours")
    parser.add_argument("--only", action="append", default=[], metavar="NAME", help="run only this step; may be repeated")
    parser.add_argument("--list", action="store_true", help="print all steps, or those that --due or --only would run")
    parser.add_argument("--jobs", type=int, default=jobs, metavar="N", help="end-to-end tests at a time (%(default)s)")
    args = parser.parse_args()
    if args.jobs < 1:
        parser.error("--jobs must be at least 1")
    if args.due is not None and not args.due > 0:
        parser.error("--due needs a positive number of minutes")
    if args.due is not None and (args.all or args.only):
        parser.error("--due chooses the steps itself, so it does not go with --all or --only")
    return args


def main() -> int:
    args = parse_arguments()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        steps = plan.load(ROOT)
        if args.list:
            marks = {"quick": "", "ci": "(--ci)", "slow": "(--all)"}
            for step in plan.with_prerequisites(steps, choose(args, steps)) if args.due or args.only else steps:
                show(f"{step.name:31} {marks[step.tier] if step.is_test else '(prerequisite)'}".rstrip())
            return 0
        if args.overdue:
            show_overdue(steps)
            return 0
        planned = plan.with_prerequisites(steps, choose(args, steps))
        if not planned and args.due:
            show(f"No slow step that is due fits into {args.due:g} minutes, with its builds.")
            show_overdue(steps)
            return 0
        return run(steps, planned, args.jobs, args.due * 60 if args.due else math.inf)
    except plan.PlanError as e:
        print(f"script/test: {e}", file=sys.stderr)
        return 2
    except KeyboardInterrupt:
        return 130


if __name__ == "__main__":
    sys.exit(main())
