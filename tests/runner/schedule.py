"""Runs steps side by side, each as soon as its prerequisites are done and its pool has room."""
from collections.abc import Callable, Generator
from concurrent.futures import FIRST_COMPLETED, Future, ThreadPoolExecutor, wait

from execute import SLOTS_MAX, Execution, Outcome
from plan import PlanError, Step
from results import Count


def has_room(step: Step, running: list[Step], sizes: dict[str, int]) -> bool:
    if step.pool == "alone" or any(other.pool == "alone" for other in running):
        return not running
    return len(running) < SLOTS_MAX and sum(other.pool == step.pool for other in running) < sizes[step.pool]


def inherited_outcome(step: Step, done: dict[str, Outcome]) -> Outcome | None:
    """Returns the outcome of a step that cannot run because a prerequisite failed or is unavailable."""
    for need in step.needs:
        if need in done and done[need].count.failed:
            return Outcome(step, Count(failed=1), [f"not run because {need} failed"])
        if need in done and done[need].count.skipped:
            return Outcome(step, Count(skipped=1), [f"skipped because {need} is unavailable"])
    return None


def run_all(
    steps: list[Step], sizes: dict[str, int], prepare: Callable[[Step, int], Execution]
) -> Generator[Outcome, None, None]:
    """Yields each outcome as its step ends. `sizes` says how many steps of a pool may run at once."""
    pending = list(steps)
    done: dict[str, Outcome] = {}
    running: dict[Future[Outcome], Execution] = {}
    with ThreadPoolExecutor(SLOTS_MAX) as threads:
        try:
            while pending or running:
                n_pending = len(pending)
                for step in list(pending):
                    if outcome := inherited_outcome(step, done):
                        pending.remove(step)
                        done[step.name] = outcome
                        yield outcome
                    elif all(n in done for n in step.needs) and has_room(step, [e.step for e in running.values()], sizes):
                        pending.remove(step)
                        execution = prepare(step, min(set(range(SLOTS_MAX)) - {e.slot for e in running.values()}))
                        running[threads.submit(execution.run)] = execution
                if not running and len(pending) == n_pending:
                    raise PlanError(f"these steps need each other: {', '.join(s.name for s in pending)}")
                for future in wait(running, return_when=FIRST_COMPLETED).done:
                    outcome = done[running.pop(future).step.name] = future.result()
                    yield outcome
        finally:
            for execution in running.values():
                execution.kill()
