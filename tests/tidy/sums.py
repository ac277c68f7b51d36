"""One file changes the sums of the ledger's windows, buckets and balances, so each movement of money is stated once."""
import re
from collections.abc import Iterator

from problem import Problem
from source import Source

HOME = "raft/state/sums.c"
HOME_LINES_MAX = 500
RECORDS = "raft/state/ledger_record.c"  # Its functions with "read" or "bind" in their names decode.
SUMS = {
    "window": "posted|held|presumed|overrun|unsure|doubt|ceil",
    "bucket": "posted|over|unsure|doubt",
    "account": "released|loss|uncovered",
}
# The members of other structs that have these types.
MEMBERS = {"window": ["w", "cur"], "bucket": ["bucket"], "account": ["a"]}
ASSIGNS = r"\s*(?:(?:[-+*/%&|^]|<<|>>)?=(?!=)|\+\+|--)"
# A pointer would allow a write that this rule cannot see.
ADDRESS_OR_INCREMENT = r"(?:(?<!&)&|\+\+|--)\(?(?:[\w.\[\]]|->)*"


def variables(code: str, kind: str) -> list[str]:
    """Returns the names that @code declares as a struct ledger_@kind, or as a pointer to one."""
    names = []
    for m in re.finditer(rf"\bstruct ledger_{kind}\b([^;]*)", code):
        declarators = re.sub(r"\([^()]*\)|\{[^{}]*\}", "", m.group(1)).split(")")[0]
        names += re.findall(r"(?:^|,)\s*\**(\w+)\s*(?=[,=\[]|$)", declarators)
    return names


def pattern(code: str) -> re.Pattern[str]:
    writes = [rf"(?<!const )struct ledger_window\b[^;{{)]*(?:=\s*|\))\{{[^;]*?\.(?:{SUMS['window']}) =",
              r"\bledger_bucket_put\(f,"]
    for kind, sums in SUMS.items():
        owners = [rf"(?:(?<=\.)|(?<=->)){m}" for m in MEMBERS[kind]] + [rf"(?<![\w.>]){v}" for v in variables(code, kind)]
        field = rf"(?:{'|'.join(owners)})(?:\[[^]]*\])?(?:->|\.)(?:{sums})\b"
        writes += [field + ASSIGNS, ADDRESS_OR_INCREMENT + field]
    return re.compile("|".join(writes))


def check(source: Source) -> Iterator[Problem]:
    if source.path == HOME and len(source.lines) > HOME_LINES_MAX:
        yield Problem(HOME, len(source.lines), "sums", f"at most {HOME_LINES_MAX} lines: move what only reads to another file")
    if source.path == HOME or ("ledger" not in source.code and not source.path.startswith("raft/state/")):
        return
    for function in source.functions:
        if source.path == RECORDS and re.search(r"_(read|bind)(_|$)", function.name):
            continue
        code = "\n".join(source.code_lines[function.line - 1 : function.end_line])
        for m in pattern(code).finditer(code):
            advice = f"only {HOME} changes this sum: call a movement of sums.h"
            yield Problem(source.path, function.line + code.count("\n", 0, m.start()), "sums", advice)
