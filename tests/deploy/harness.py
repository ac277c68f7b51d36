"""What the deployment tests share: isolation, counted checks, and waiting."""

import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from contextlib import AbstractContextManager, nullcontext
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[2]
BIN = Path(os.environ.get("QUORATE_BUILD", ROOT / "build/dev")) / "bin"
UNAVAILABLE = 77

results: list[bool] = []
began = time.monotonic()


def say(text: str) -> None:
    print(f"[{time.monotonic() - began:4.0f} s] {text}", flush=True)


def check(what: str, passed: object, detail: object = "") -> None:
    results.append(bool(passed))
    say(f"ok: {what}" if passed else f"FAILED: {what}: {detail}")


def run(*command: object, **options: Any) -> str:
    """Returns the command's output, and raises an error that includes it if the command fails."""
    done = subprocess.run([str(word) for word in command], capture_output=True, text=True, check=False, **options)
    if done.returncode != 0:
        raise ChildProcessError(
            f"{' '.join(map(str, command))}: exit {done.returncode}\n{done.stdout[-3000:]}{done.stderr[-3000:]}"
        )
    return done.stdout


def until[T](what: str, attempt: Callable[[], T], seconds: float = 180) -> T:
    """Repeats `attempt` until it returns something true. An OSError counts as false."""
    end, last = time.monotonic() + seconds, None
    while time.monotonic() < end:
        try:
            if result := attempt():
                return result
        except OSError as error:
            last = error
        time.sleep(0.5)
    raise TimeoutError(f"{what}: not within {seconds} s ({last})")


def main(
    test: Callable[[Path], None], *tools: Path, around: Callable[[], AbstractContextManager[list[str] | None]] = nullcontext
) -> None:
    """Runs `test` with a temporary directory, a clean environment, and a network that has only loopback.

    `tools` are directories to add to PATH. Every process that the test starts ends with it.
    `around` is entered outside the namespaces, for as long as they exist. It may yield further options for unshare.
    """
    if os.environ.get("QUORATE_ISOLATED"):
        run("ip", "link", "set", "lo", "up")
        test(Path(os.environ["HOME"]))
        print(f"{results.count(True)} passed, {results.count(False)} failed")
        sys.exit(not all(results))
    if os.geteuid() != 0 or not all(tool.is_dir() for tool in tools):
        print("SKIP this needs root for namespaces, and its tools (tests/deploy/README.md)")
        sys.exit(UNAVAILABLE)
    with tempfile.TemporaryDirectory(prefix="q") as work, around() as further:
        env = {
            "PATH": ":".join([*map(str, tools), "/usr/sbin:/usr/bin:/sbin:/bin"]),
            "HOME": work,
            "TMPDIR": work,
            "LANG": "C.UTF-8",
            "DO_NOT_TRACK": "1",
            "PYTHONDONTWRITEBYTECODE": "1",
            "QUORATE_ISOLATED": "1",
            "QUORATE_BUILD": str(BIN.parent),
        }
        sys.exit(
            subprocess.call(
                [
                    "unshare",
                    *(further or ()),
                    "--net",
                    "--mount",
                    "--pid",
                    "--fork",
                    "--kill-child",
                    "--mount-proc",
                    sys.executable,
                    *sys.argv,
                ],
                env=env,
            )
        )
