"""Runs one step with a directory, ports and a deadline of its own, and ends whatever it leaves running."""
import contextlib
import ctypes
import errno
import functools
import os
import re
import select
import shutil
import signal
import subprocess
import tempfile
import threading
import time
import uuid
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path
from typing import IO

from plan import Skip, Step
from results import Count, judge

# Each running step owns a block of ports below the kernel's ephemeral range (tests/e2e/lib/ports.mjs).
FIRST_PORT, PORTS_PER_SLOT, SLOTS_MAX = 10100, 200, 9
# Compilers and linters yield to tests that measure time, but still advance on a busy machine.
COMPUTING_NICENESS = 5
PRIORITY_NICENESS = -10
GRACE_SECONDS = 10
PF_EXITING, PF_KTHREAD = 0x4, 0x200000
ISOLATE = ["unshare", "--net", "--mount", str(Path(__file__).resolve().parent / "isolate")]
# A step without network access gets only these variables, so no credential or proxy reaches third-party programs.
INHERITED = ("PATH", "CI", "LANG", "LC_ALL", "USER", "LOGNAME")
INHERITED_PREFIXES = ("QUORATE_", "ASAN_", "UBSAN_", "LSAN_", "PYENV_")
# Lines that start like this are shown while the step is still running (tests/e2e/lib/reporter.mjs).
URGENT = ("FAIL ", "  | ")
NINJA_PROGRESS = re.compile(r"\[\d+/\d+\]")


@dataclass
class Outcome:
    step: Step
    count: Count
    problems: list[str] = field(default_factory=list)
    seconds: float = 0
    cpu_seconds: float = 0
    output: str = ""
    excuses: list[Skip] = field(default_factory=list)  # The rule for each allowed skip.

    @property
    def has_passed(self) -> bool:
        return not self.count.failed and (self.count.passed > 0 or not self.count.skipped)


@functools.cache
def can_isolate() -> bool:
    """Returns whether this user may create the namespaces that isolate a step."""
    with tempfile.TemporaryDirectory() as directory:
        env = os.environ | {"TMPDIR": directory, "QUORATE_ROOT": str(Path(__file__).parent)}
        return subprocess.run([*ISOLATE, "true"], env=env, capture_output=True, check=False).returncode == 0


def environment_of(process: Path) -> list[bytes]:
    """Returns the environment of the process at /proc/PID. It reads as empty during an exec, so that is waited out."""
    deadline = time.monotonic() + GRACE_SECONDS
    while not (environment := (process / "environ").read_bytes()) and time.monotonic() < deadline:
        # Fields 3, 9, 26, 50 and 51 of proc_pid_stat(5). An exec sets the code's address after the environment's.
        stat = (process / "stat").read_text(errors="replace").rpartition(")")[2].split()
        state, flags, code, start, end = stat[0], int(stat[6]), int(stat[23]), stat[47], stat[48]
        if state in "ZX" or flags & (PF_EXITING | PF_KTHREAD) or (code and start == end):
            break
        time.sleep(0.001)
    return environment.split(b"\0")


def processes_with(marker: str) -> list[int]:
    """Returns the live processes whose environment contains `marker`. It finds daemons that left their process group."""
    found = []
    for process in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            if marker.encode() in environment_of(process):
                found.append(int(process.name))
    return found


def has_ended(pid: int, seconds: float) -> bool:
    # A Python that was built for old kernels lacks os.pidfd_open().
    if (fd := ctypes.CDLL(None, use_errno=True).pidfd_open(pid, 0)) < 0:
        if (error := ctypes.get_errno()) == errno.ESRCH:
            return True
        raise OSError(error, os.strerror(error))
    try:
        return bool(select.select([fd], [], [], max(0, seconds))[0])
    finally:
        os.close(fd)


def command_line(pid: int) -> str:
    try:
        return Path(f"/proc/{pid}/cmdline").read_text(errors="replace").replace("\0", " ").strip()[:120]
    except OSError:
        return f"process {pid}"


class Execution:
    """One step while it runs."""

    def __init__(self, step: Step, root: Path, scratch: Path, slot: int, show: Callable[[str], None]) -> None:
        self.step, self.root, self.slot, self.show = step, root, slot, show
        self.directory = scratch / step.name
        self.log = root / "build/test" / f"{step.name}.log"
        self.output = bytearray()  # Another run in this checkout deletes the log.
        self.id = uuid.uuid4().hex
        self.progress = ""
        self.process: subprocess.Popen[bytes] | None = None

    def environment(self) -> dict[str, str]:
        env = dict(os.environ)
        if not self.step.network:
            env = {k: v for k, v in env.items() if k in INHERITED or k.startswith(INHERITED_PREFIXES)}
            env |= {"HOME": str(self.directory), "DO_NOT_TRACK": "1"}
        first_port = FIRST_PORT + self.slot * PORTS_PER_SLOT
        return env | {
            "QUORATE_ROOT": str(self.root),
            "QUORATE_BUILD": str(self.root / "build" / (self.step.build or "dev")),
            "QUORATE_TEST_TIER": self.step.tier,
            "QUORATE_TEST_PORTS": f"{first_port}-{first_port + PORTS_PER_SLOT - 1}",
            "QUORATE_TEST_RUN": self.id,
            "TMPDIR": str(self.directory),
            "PYTHONDONTWRITEBYTECODE": "1",
        }

    def command(self) -> list[str]:
        command = ["bash", "-o", "pipefail", "-c", self.step.run]
        if not self.step.network and can_isolate():
            command = [*ISOLATE, *command]
        if self.step.pool == "computing":
            command = ["nice", "-n", str(COMPUTING_NICENESS), *command]
        elif self.step.priority and os.geteuid() == 0:
            command = ["nice", "-n", str(PRIORITY_NICENESS), *command]
        return command

    def copy_output(self, pipe: IO[bytes]) -> None:
        with pipe, self.log.open("wb", buffering=0) as log:
            for line in pipe:
                log.write(line)
                self.output += line
                text = line.decode(errors="replace").rstrip()
                if found := NINJA_PROGRESS.match(text):
                    self.progress = found[0]
                if text.startswith(URGENT):
                    self.show(f"[{self.step.name}] {text[:300]}")

    def kill(self) -> None:
        """Kills the step's process group and every other process that it started."""
        if self.process:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(self.process.pid, signal.SIGKILL)
        for pid in processes_with(f"QUORATE_TEST_RUN={self.id}"):
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
            has_ended(pid, GRACE_SECONDS)

    def left_running(self) -> list[str]:
        # A process that was told to stop just before the step ended gets a moment to do so.
        deadline = time.monotonic() + GRACE_SECONDS / 2
        pids = processes_with(f"QUORATE_TEST_RUN={self.id}")
        return [f"left running: {command_line(pid)}" for pid in pids if not has_ended(pid, deadline - time.monotonic())]

    def run(self) -> Outcome:
        started = time.monotonic()
        self.directory.mkdir()
        # A process group, not a session: with the kernel's autogroups, niceness counts only within a session.
        self.process = process = subprocess.Popen(
            self.command(), cwd=self.root, env=self.environment(), process_group=0,
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        reader = threading.Thread(target=self.copy_output, args=(process.stdout,), daemon=True)
        reader.start()

        timed_out = not has_ended(process.pid, self.step.timeout)
        if timed_out:
            # SIGTERM comes first so that the step can report what it was waiting for.
            os.killpg(process.pid, signal.SIGTERM)
            has_ended(process.pid, GRACE_SECONDS)
        problems = [f"timed out after {self.step.timeout} s"] if timed_out else self.left_running()
        self.kill()
        _, status, usage = os.wait4(process.pid, 0)
        process.returncode = os.waitstatus_to_exitcode(status)
        self.process = None
        reader.join(GRACE_SECONDS)
        shutil.rmtree(self.directory, ignore_errors=True)

        output = self.output.decode(errors="replace")
        count, reason = judge(self.step.result, process.returncode, output)
        if problems and count.failed == 0:
            count += Count(failed=1)
        if reason and not timed_out:
            problems.insert(0, reason)
        return Outcome(self.step, count, problems, time.monotonic() - started, usage.ru_utime + usage.ru_stime, output)
