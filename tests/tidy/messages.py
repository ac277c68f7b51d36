"""No code searches an error's text for its cause, except the table that decodes the state machine's errors."""
import re
from collections.abc import Iterator

from problem import Problem
from source import Source

# Storage reads the errors of RocksDB, whose C interface has no codes.
HOMES = ("raft/command/reason.c", "storage/")
SEARCH = r"\b(?:strstr|strcasestr|strncmp|memmem|slice_(?:search|starts|ends))\(\s*(?:slice_str\(\s*)?"
TEXT = r"(?:\w+(?:\.|->))*(?:(?:err|error|why)(?:\.|->)(?:text|message)|why)\s*[,)]"
ADVICE = "do not search an error's text: return a code, or add a row to raft/command/reason.def and call reason_of()"


def check(source: Source) -> Iterator[Problem]:
    if source.path.startswith(HOMES):
        return
    for m in re.finditer(SEARCH + TEXT, source.code):
        yield Problem(source.path, source.code.count("\n", 0, m.start()) + 1, "error-text", ADVICE)
