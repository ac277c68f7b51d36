"""Turns skips into failures, except those that the step table allows."""
import re
from fnmatch import fnmatchcase

from execute import Outcome, can_isolate
from plan import Skip
from results import Count


def rule_for(step: str, line: str, allowed: list[Skip]) -> Skip | None:
    for rule in allowed:
        applies = any(fnmatchcase(step, pattern) for pattern in rule.steps) and not (rule.unprivileged and can_isolate())
        if applies and re.search(rule.message, line):
            return rule
    return None


def enforce(outcome: Outcome, allowed: list[Skip]) -> Outcome:
    """A skip must announce itself in a line that starts with SKIP, and a rule must match that line."""
    lines = [line.removeprefix("SKIP ") for line in outcome.output.splitlines() if line.startswith("SKIP ")]
    refused = [line for line in lines if not rule_for(outcome.step.name, line, allowed)]
    silent = max(0, outcome.count.skipped - len(lines))
    outcome.excuses = [rule for line in lines if (rule := rule_for(outcome.step.name, line, allowed))]
    outcome.problems += [f"this skip is not allowed: {line[:200]}" for line in refused]
    if silent:
        outcome.problems.append(f"{silent} skipped without a SKIP line")
    outcome.count = Count(outcome.count.passed, outcome.count.failed + len(refused) + silent, len(outcome.excuses))
    return outcome
