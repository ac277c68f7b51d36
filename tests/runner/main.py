"""Builds Quorate with sanitizers and runs its tests.

Without options this is the quick tier, which CI runs: unit tests, fuzz corpora, linters, the simulator and the end-to-end
tests. tests/steps.toml defines the steps. Each step's output is in build/test/NAME.log. The last line is
`N passed, N failed[, N skipped]`, and the exit code is 0 when nothing failed.
"""
import argparse
import contextlib
import os
import signal
import sys
import tempfile
import time
from pathlib import Path

import plan
from execute import URGENT, Execution, Outcome, can_isolate
from results import Count, excerpt
from schedule import run_all

ROOT = Path(__file__).resolve().parents[2]
SLOWEST_SHOWN = 10


def show(line: str) -> None:
    sys.stdout.write(line + "\n")
    sys.stdout.flush()


def show_outcome(outcome: Outcome) -> None:
    count = outcome.count
    verdict = "FAILED" if count.failed else "skipped" if count.skipped and not count.passed else "ok"
    details = [str(count)] if outcome.step.result != "none" and outcome.output else []
    show(f"{verdict:8}{outcome.step.name:28}{outcome.seconds:5.0f} s  {'; '.join(details + outcome.problems)}".rstrip())


def explanation(outcome: Outcome) -> list[str]:
    reported = [line[:300] for line in outcome.output.splitlines() if line.startswith(URGENT)]
    return reported if any(line.startswith("FAIL ") for line in reported) else excerpt(outcome.output)


def show_summary(outcomes: list[Outcome], seconds: float) -> Count:
    show(f"\nSlowest steps (the run took {seconds:.0f} s and {sum(o.cpu_seconds for o in outcomes):.0f} s of CPU time):")
    for outcome in sorted(outcomes, key=lambda o: -o.seconds)[:SLOWEST_SHOWN]:
        show(f"  {outcome.step.name:28}{outcome.seconds:5.0f} s{outcome.cpu_seconds:6.0f} s CPU")
    # Failures are repeated here because CI systems often keep only the end of the output.
    for outcome in outcomes:
        if outcome.count.failed and outcome.seconds:
            show(f"\nbuild/test/{outcome.step.name}.log:")
            show_outcome(outcome)
            show("\n".join(explanation(outcome)[:40]))
    total = sum((o.count for o in outcomes), Count())
    show(f"\n{total}")
    return total


def run(steps: list[plan.Step], sizes: dict[str, int]) -> int:
    started = time.monotonic()
    logs = ROOT / "build/test"
    logs.mkdir(parents=True, exist_ok=True)
    for log in logs.glob("*.log"):
        log.unlink()
    if not can_isolate():
        show("Network namespaces are unavailable to this user, so the tests share this machine's loopback interface.")
    outcomes = []
    with (
        tempfile.TemporaryDirectory(prefix="quorate-", ignore_cleanup_errors=True) as scratch,
        contextlib.closing(run_all(steps, sizes, lambda step, slot: Execution(step, ROOT, Path(scratch), slot, show))) as ended,
    ):
        os.chmod(scratch, 0o711)  # Tests that run as root start servers that switch to another user.
        for outcome in ended:
            outcomes.append(outcome)
            show_outcome(outcome)
            if outcome.count.failed and "\nFAIL " not in "\n" + outcome.output:
                for line in excerpt(outcome.output):
                    show(f"[{outcome.step.name}] {line}")
    (logs / "times.tsv").write_text("".join(f"{o.step.name}\t{o.seconds:.1f}\t{o.cpu_seconds:.1f}\n" for o in outcomes))
    return int(show_summary(outcomes, time.monotonic() - started).failed > 0)


def main() -> int:
    cores = len(os.sched_getaffinity(0))
    parser = argparse.ArgumentParser("script/test", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--all", action="store_true", help="also run the slow tier: Ansible, packages, long chaos runs and more")
    parser.add_argument("--only", action="append", default=[], metavar="NAME", help="run only this step; may be repeated")
    parser.add_argument("--list", action="store_true", help="print the names of the steps and exit")
    parser.add_argument("--jobs", type=int, default=2 * cores, metavar="N", help="end-to-end tests at a time (%(default)s)")
    args = parser.parse_args()
    if args.jobs < 1:
        parser.error("--jobs must be at least 1")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        steps = plan.load(ROOT)
        if args.list:
            print("\n".join(f"{step.name:28}(--all)" if step.slow else step.name for step in steps))
            return 0
        return run(plan.select(steps, args.only, args.all), {"waiting": args.jobs, "computing": 2})
    except plan.PlanError as e:
        print(f"script/test: {e}", file=sys.stderr)
        return 2
    except KeyboardInterrupt:
        return 130


if __name__ == "__main__":
    sys.exit(main())
