"""Seeded JSON values that storage tends to change, and a comparison that tells 1 from 1.0 and True."""

import json
import os
import random
from typing import Any

rng = random.Random(int(os.environ["SEED"]))
TEXTS = ["123", "-3", "true", "null", "1.0", '"quoted"', '{"b": 1, "a": [2]}', "[1, 2]", "=1+1", "'=x", "- item", " padded "]
TEXTS += ["two\nlines", "back\\slash", "größe 東京 🙂", "a,b;c", "%20+&"]
KEYS = ["zeta", "reasoning", "answer", "Alpha", "two words", "ключ"]


def text() -> str:
    return rng.choice(TEXTS)


def fraction() -> float:
    """Returns one that is exact in the ten digits of Phoenix's tables."""
    return rng.randrange(-256, 256) / 256


def scalar() -> Any:
    return rng.choice([text(), text(), 0, 1.0, True, False, rng.randrange(-(2**52), 2**52), fraction(), 1e-7])


def value(depth: int = 2) -> Any:
    kind = rng.randrange(4) if depth else 0
    if kind == 2:
        return [rng.choice([None, value(depth - 1), value(depth - 1)]) for _ in range(rng.randrange(4))]
    if kind == 3:
        return {key: rng.choice([None, value(depth - 1), value(depth - 1)]) for key in rng.sample(KEYS, rng.randrange(4))}
    return scalar()


def record() -> dict[str, Any]:
    return {key: value() for key in rng.sample([*KEYS, "a.b", "10", "2"], 5)}


def schema() -> dict[str, Any]:
    return {"type": "object", "properties": {key: {"type": "string", "description": text()} for key in rng.sample(KEYS, 4)}}


def same(what: str, read: Any, written: Any, *, ordered: bool = True) -> None:
    a, b = (json.dumps(v, sort_keys=not ordered, ensure_ascii=False, default=str) for v in (read, written))
    assert a == b, f"{what}, with SEED={os.environ['SEED']}:\nread    {a}\nwritten {b}"
