"""Reads how many tests passed from a step's output, and picks the lines that explain a failure."""
import re
from dataclasses import dataclass

SKIPPED_EXIT_CODE = 77
EXCERPT_LINES = 60
PLAIN = re.compile(r"^(\d+) passed, (\d+) failed(?:, (\d+) skipped)?$")
FAILURE = re.compile(r"^\s*not ok|FAILED|\*\*\*|\berror\b|ERROR|NOT FOUND")


@dataclass
class Count:
    passed: int = 0
    failed: int = 0
    skipped: int = 0

    def __add__(self, other: Count) -> Count:
        return Count(self.passed + other.passed, self.failed + other.failed, self.skipped + other.skipped)

    def __str__(self) -> str:
        return f"{self.passed} passed, {self.failed} failed" + (f", {self.skipped} skipped" if self.skipped else "")


def count_plain(output: str) -> Count | None:
    found = PLAIN.match(output.rstrip("\n").rpartition("\n")[2])
    return Count(*(int(n or 0) for n in found.groups())) if found else None


def count_ctest(output: str) -> Count | None:
    found = re.search(r"^\d+% tests passed(?:, (\d+) tests failed)? out of (\d+)$", output, re.M)
    if not found:
        return None
    failed, skipped = int(found[1] or 0), output.count("***Skipped")
    within = sum(int(n) for n in re.findall(r"^\[  SKIPPED \] .*?(\d+) test\(s\)$", output, re.M))  # tests/suites/unit.sh
    return Count(int(found[2]) - failed - skipped, failed, skipped + within)


def count_unittest(output: str) -> Count | None:
    found = re.search(r"^Ran (\d+) tests? in .*\n+(?:OK|FAILED)(.*)$", output, re.M)
    if not found:
        return None
    failed = sum(int(n) for n in re.findall(r"(?:failures|errors)=(\d+)", found[2]))
    skipped = sum(int(n) for n in re.findall(r"skipped=(\d+)", found[2]))
    return Count(max(0, int(found[1]) - failed - skipped), failed, skipped)


def judge(result: str, code: int, output: str) -> tuple[Count, str]:
    """Returns the count, and the reason when the step failed without counting a failure itself."""
    if result in ("exit", "none"):
        if code == SKIPPED_EXIT_CODE:
            return Count(skipped=1), ""
        return (Count(passed=int(result == "exit")), "") if code == 0 else (Count(failed=1), f"exit code {code}")
    count = {"count": count_plain, "ctest": count_ctest, "unittest": count_unittest}[result](output)
    if count is None:
        return Count(failed=1), f"printed no result (exit code {code})"
    if count == Count():
        return Count(failed=1), "ran no test"
    if code != 0 and count.failed == 0:
        return count + Count(failed=1), f"exit code {code} although no test failed"
    return count, ""


def excerpt(output: str) -> list[str]:
    """Returns the output from shortly before its first sign of a failure, or else its end."""
    lines = output.splitlines()
    first = next((max(0, i - 3) for i, line in enumerate(lines) if FAILURE.search(line)), max(0, len(lines) - EXCERPT_LINES))
    return [line[:300] for line in lines[first : first + EXCERPT_LINES]]
