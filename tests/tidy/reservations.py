"""Only an attempt's money folder writes its reservation, so one folder shows that each is settled exactly once."""
import re
from collections.abc import Iterator

from problem import Problem
from source import Source

HOME = "node/pipeline/attempt/money/"
# No other code can include attempt.h.
CHECKED = ("node/pipeline/", "node/filters/", "node/endpoints/", "node/daemon/")
MEMBER = r"(?:->|\.)reservation\b(?:(?:->|\.)\w+|\[[^]]*\])*"
ASSIGNMENT = MEMBER + r"\s*(?:(?:[-+*/%&|^]|<<|>>)?=(?!=)|\+\+|--)"
# A pointer would allow a write that this rule cannot see.
ADDRESS_OR_INCREMENT = r"(?:(?<!&)&|\+\+|--)\(?\w(?:[\w.\[\]]|->)*" + MEMBER
LEASE_CALL = r"\bgov_(?:reserve|raise|settle|settle_job)\("
WRITE = re.compile(f"{ASSIGNMENT}|{ADDRESS_OR_INCREMENT}|{LEASE_CALL}")


def check(source: Source) -> Iterator[Problem]:
    if source.path.startswith(CHECKED) and not source.path.startswith(HOME):
        for m in WRITE.finditer(source.code):
            advice = f"only {HOME} changes a reservation: call a function of reservation.h"
            yield Problem(source.path, source.code.count("\n", 0, m.start()) + 1, "reservation", advice)
