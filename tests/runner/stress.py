"""Imitates a busy machine for `script/test --stress`: other work on every core and on the disk, and processes that pause."""
import contextlib
import os
import random
import re
import signal
import subprocess
import sys
import tempfile
import threading
from collections.abc import Iterator
from pathlib import Path

from execute import processes_with

# Each loop ends by itself if the runner is killed.
BUSY_LOOP = "import os, sys\nwhile os.getppid() == int(sys.argv[1]): sum(range(100000))"
WRITE_BYTES, WRITE_INTERVAL = 4 << 20, 0.1
# A longer pause of a node is a failure of that node, to which its cluster rightly reacts.
PAUSE_SECONDS, PAUSE_INTERVAL = (0.02, 0.25), 0.05
# Other programs may run under job control, where their parent reacts to a stop.
PAUSED = ("quorated", "node")


def status_of(pid: int) -> dict[str, str]:
    return dict(re.findall(r"(\w+):\t(\S+)", Path(f"/proc/{pid}/status").read_text(errors="replace")))


def is_stop_pending(pid: int) -> bool:
    return bool(int(status_of(pid)["ShdPnd"], 16) >> (signal.SIGSTOP - 1) & 1)


@contextlib.contextmanager
def paused(pid: int) -> Iterator[None]:
    """Stops a process for a while. One that its test has stopped, before or meanwhile, stays stopped."""
    if is_stop_pending(pid) or status_of(pid)["State"] in "Tt":
        yield
        return
    # Tests send SIGSTOP, which stays pending while another signal holds the process.
    os.kill(pid, signal.SIGTSTP)
    try:
        yield
    finally:
        if not is_stop_pending(pid):
            os.kill(pid, signal.SIGCONT)


def pause_at_random(marker: str, is_over: threading.Event) -> None:
    while not is_over.wait(PAUSE_INTERVAL):
        with contextlib.suppress(OSError, IndexError):  # Processes end at any time.
            pid = random.choice([pid for pid in processes_with(marker) if status_of(pid)["Name"] in PAUSED])
            with paused(pid):
                is_over.wait(random.uniform(*PAUSE_SECONDS))


def write_and_sync(directory: Path, is_over: threading.Event) -> None:
    block = os.urandom(WRITE_BYTES)
    with tempfile.TemporaryFile(dir=directory) as file:
        while not is_over.wait(WRITE_INTERVAL):
            os.pwrite(file.fileno(), block, 0)
            os.fsync(file.fileno())


@contextlib.contextmanager
def applied() -> Iterator[None]:
    """Disturbs the steps that start within this context. No other process is paused."""
    is_over, runner = threading.Event(), str(os.getpid())
    with contextlib.ExitStack() as stack:
        os.environ["QUORATE_TEST_STRESS"] = runner
        stack.callback(os.environ.pop, "QUORATE_TEST_STRESS")
        for _ in os.sched_getaffinity(0):
            stack.callback(stack.enter_context(subprocess.Popen([sys.executable, "-c", BUSY_LOOP, runner], process_group=0)).kill)
        for thread in (threading.Thread(target=pause_at_random, args=(f"QUORATE_TEST_STRESS={runner}", is_over)),
                       threading.Thread(target=write_and_sync, args=(Path(tempfile.gettempdir()), is_over))):
            thread.start()
            stack.callback(thread.join)
            stack.callback(is_over.set)
        yield
