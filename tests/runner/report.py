"""Prints a run's progress, and at its end what ran and what did not."""
import sys
import textwrap
import time
from collections import defaultdict
from collections.abc import Iterable

from execute import URGENT, Execution, Outcome
from plan import Step, without_replaced
from results import Count, excerpt

SLOWEST_SHOWN = 10
COMMANDS = {"quick": "script/test", "ci": ".ci/run", "slow": "script/test --due MINUTES, or --all"}


def show(line: str) -> None:
    sys.stdout.write(line + "\n")
    sys.stdout.flush()


def show_names(title: str, names: Iterable[str]) -> None:
    text = f"{title}: {', '.join(names)}"
    show(textwrap.fill(text, 120, initial_indent="  ", subsequent_indent="    ", break_on_hyphens=False))


def verdict(outcome: Outcome) -> str:
    count = outcome.count
    word = "FAILED" if count.failed else "skipped" if count.skipped and not count.passed else "ok"
    details = [str(count)] if outcome.step.is_test and outcome.output else []
    return f"{word:8}{outcome.step.name:28}{outcome.seconds:5.0f} s  {'; '.join(details + outcome.problems)}".rstrip()


def explanation(outcome: Outcome) -> list[str]:
    reported = [line[:300] for line in outcome.output.splitlines() if line.startswith(URGENT)]
    return reported if any(line.startswith("FAIL ") for line in reported) else excerpt(outcome.output)


class Report:
    def __init__(self, planned: list[Step]) -> None:
        self.planned = planned
        self.outcomes: list[Outcome] = []
        self.started = time.monotonic()

    def position(self) -> str:
        minutes, seconds = divmod(int(time.monotonic() - self.started), 60)
        return f"{minutes:2}:{seconds:02} {len(self.outcomes):3}/{len(self.planned)}"

    def add(self, outcome: Outcome) -> None:
        self.outcomes.append(outcome)
        show(f"{self.position()} {verdict(outcome)}")
        if outcome.count.failed and "\nFAIL " not in "\n" + outcome.output:
            for line in excerpt(outcome.output):
                show(f"[{outcome.step.name}] {line}")

    def show_running(self, running: list[Execution], held: list[Step]) -> None:
        if held:
            show(f"{self.position()} {len(held)} steps wait until midnight has passed, so that no day ends while they run")
        if running:
            show(f"{self.position()} running {', '.join(f'{e.step.name} {e.progress}'.strip() for e in running)}")

    def show_omissions(self, steps: list[Step]) -> None:
        show("\nNot run:")
        excused = defaultdict(list)
        for outcome in self.outcomes:
            for reason in dict.fromkeys(rule.reason for rule in outcome.excuses):
                excused[reason].append(outcome.step.name)
        for reason, names in excused.items():
            show_names(f"{reason} Tests skipped in", sorted(names))
        if blocked := [o.step.name for o in self.outcomes if o.count.failed and not o.seconds]:
            show_names("A prerequisite failed", blocked)
        ended = {outcome.step.name for outcome in self.outcomes}
        if late := [step.name for step in self.planned if step.is_test and step.name not in ended]:
            show_names("The time was up", late)
        planned, steps = {step.name for step in self.planned}, without_replaced(steps, self.planned)
        for tier, command in COMMANDS.items():
            left = [step.name for step in steps if step.is_test and step.tier == tier and step.name not in planned]
            if left:
                show(f"  {len(left)} steps of the {tier} tier ({command}). script/test --list names them.")

    def finish(self, steps: list[Step]) -> Count:
        seconds, cpu_seconds = time.monotonic() - self.started, sum(o.cpu_seconds for o in self.outcomes)
        ran = [outcome for outcome in self.outcomes if outcome.seconds]
        show(f"\nRan {len(ran)} steps in {seconds:.0f} s, with {cpu_seconds:.0f} s of CPU time. The slowest:")
        for outcome in sorted(ran, key=lambda o: -o.seconds)[:SLOWEST_SHOWN]:
            show(f"  {outcome.step.name:28}{outcome.seconds:5.0f} s{outcome.cpu_seconds:6.0f} s CPU")
        self.show_omissions(steps)
        # Failures are repeated here because CI systems often keep only the end of the output.
        for outcome in ran:
            if outcome.count.failed:
                show(f"\nbuild/test/{outcome.step.name}.log (script/test --only {outcome.step.name}):")
                show(verdict(outcome))
                show("\n".join(explanation(outcome)[:40]))
        total = sum((o.count for o in self.outcomes), Count())
        show(f"\n{total}")
        return total
