"""Keeps tests away from midnight, when budgets reset and days, months and years end.

As a program, it waits until the end-to-end file that it is given may start.
"""
import sys
import time
from datetime import datetime, timedelta
from pathlib import Path
from zoneinfo import ZoneInfo

import plan

SLOWDOWN, MARGIN_SECONDS = 3, 120  # A slow or busy machine needs more than the table says.
SETTLING_SECONDS = 5


def delay(step: plan.Step, now: float) -> float:
    """Returns the seconds for which the step must wait."""
    if not step.is_test or step.network or step.pool == "computing":
        return 0  # They build, download or simulate their time.
    latest_end = now + min(step.timeout, SLOWDOWN * step.seconds + MARGIN_SECONDS)
    for zone in ("UTC", *step.zones):
        today = datetime.fromtimestamp(now - SETTLING_SECONDS, ZoneInfo(zone)).replace(hour=0, minute=0, second=0, microsecond=0)
        if (midnight := (today + timedelta(days=1)).timestamp()) <= latest_end:
            return midnight + SETTLING_SECONDS - now
    return 0


def wait_for_file(file: str) -> None:
    name = Path(file).name.removesuffix(plan.E2E_SUFFIX)
    step = next((step for step in plan.load(Path(__file__).resolve().parents[2]) if step.name == name), plan.Step(name, ""))
    while seconds := delay(step, time.time()):
        print(f"Waiting {seconds:.0f} s until midnight has passed, so that no day ends during the test.", file=sys.stderr)
        time.sleep(seconds)


if __name__ == "__main__":
    wait_for_file(sys.argv[1])
