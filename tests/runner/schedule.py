"""Runs steps side by side, each as soon as its prerequisites are done and its pool has room."""
import math
import time
from collections.abc import Callable, Generator
from concurrent.futures import FIRST_COMPLETED, Future, ThreadPoolExecutor, wait

import midnight
from execute import SLOTS_MAX, Execution, Outcome
from plan import Step
from results import Count

QUIET_SECONDS = 30


def has_room(step: Step, running: list[Step], sizes: dict[str, int]) -> bool:
    if step.pool == "alone" or any(other.pool == "alone" for other in running):
        return not running
    # One build or computation always has a slot, however many tests wait.
    slots = SLOTS_MAX if step.pool == "computing" else SLOTS_MAX - 1
    return len(running) < slots and sum(other.pool == step.pool for other in running) < sizes[step.pool]


def inherited_outcome(step: Step, done: dict[str, Outcome]) -> Outcome | None:
    """Returns the outcome of a step that cannot run because a prerequisite failed or was allowed to skip."""
    for need in step.prerequisites:
        if need in done and done[need].count.failed:
            return Outcome(step, Count(failed=1), [f"not run because {need} failed"])
        if need in done and not done[need].has_passed:
            return Outcome(step, Count(skipped=1), [f"skipped because {need} is unavailable"], excuses=done[need].excuses)
    return None


def run_all(
    steps: list[Step],
    sizes: dict[str, int],
    prepare: Callable[[Step, int], Execution],
    review: Callable[[Outcome], Outcome],
    on_quiet: Callable[[list[Execution], list[Step]], None],
    deadline: float = math.inf,
) -> Generator[Outcome]:
    """Yields each outcome as its step ends. `sizes` says how many steps of a pool may run at once.

    Each step must come after its prerequisites. None starts after the deadline, and no test just before midnight.
    """
    # A step that runs alone leaves cores idle, so it waits until nothing else is left.
    pending = sorted(steps, key=lambda step: (step.pool == "alone", step.is_test))
    done: dict[str, Outcome] = {}
    running: dict[Future[Outcome], Execution] = {}
    with ThreadPoolExecutor(SLOTS_MAX) as threads:
        try:
            while running or (pending and time.monotonic() < deadline):
                held = []
                for step in list(pending):
                    is_ready = all(need in done for need in step.prerequisites) and time.monotonic() < deadline
                    if outcome := inherited_outcome(step, done):
                        pending.remove(step)
                        done[step.name] = outcome
                        yield outcome
                    elif is_ready and midnight.delay(step, time.time()):
                        held.append(step)
                    elif is_ready and has_room(step, [e.step for e in running.values()], sizes):
                        pending.remove(step)
                        execution = prepare(step, min(set(range(SLOTS_MAX)) - {e.slot for e in running.values()}))
                        running[threads.submit(execution.run)] = execution
                ended = wait(running, QUIET_SECONDS, FIRST_COMPLETED).done
                if (running or held) and not ended:
                    on_quiet(list(running.values()), held)
                if held and not running:
                    time.sleep(min(QUIET_SECONDS, *(midnight.delay(step, time.time()) for step in held)))
                for future in ended:
                    outcome = done[running.pop(future).step.name] = review(future.result())
                    yield outcome
        finally:
            for execution in running.values():
                execution.kill()
