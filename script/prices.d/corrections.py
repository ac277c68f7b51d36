"""Applies base/prices/catalogue.own."""

import copy
import re
from collections.abc import Iterator
from decimal import Decimal

from rows import KINDS, MORE, PRICES, ROOT, UNITS, Model, Money, Table, price_of, prices_above

OWN = ROOT / "base/prices/catalogue.own"
INPUTS = [k for k in PRICES if k != "out" and KINDS.get(k) != "out"]


def own_rows() -> Iterator[tuple[str, str, list[str]]]:
    """Yields each row's vendor, name and words."""
    vendor = ""
    for line in OWN.read_text().splitlines():
        words = line.split("#")[0].split()
        if len(words) == 1 and words[0].startswith("@"):  # The names of Cloudflare's models begin so too.
            vendor = words[0][1:]
        elif words:
            yield vendor, words[0], words[1:]


def dearest(candidates: list[Model], fee: Decimal) -> Model:
    """Returns a router's row: the highest of each price among its candidates, now or later, and their largest context.

    It has no output limit, because requests would be rewritten to one that only some candidates accept.
    """
    priced = candidates + [m.later[1] for m in candidates if m.later]
    highest: dict[int, Money] = {}
    for above in sorted({0, *(n for m in priced for n in m.longer)}):
        there = {k: max(price_of(prices_above(m, above), k) for m in priced) + (fee if k in INPUTS else 0) for k in PRICES}
        if there not in highest.values():
            highest[above] = there
    more = {k: max(m.more.get(k, Decimal(0)) for m in candidates) for k in MORE if k not in (*UNITS, "off_peak")}
    return Model(highest.pop(0), highest, {**more, "fee": fee}, max(m.context for m in candidates), router=True)


def read_row(words: list[str], m: Model) -> Model:
    """Returns m with a row of corrections applied."""
    m = copy.deepcopy(m)
    price = m.price
    for word in words:
        key, _, value = word.partition("=")
        if key.startswith(">"):
            price = m.longer[int(key[1:])] = {}
        elif key in PRICES:
            price[key] = Decimal(value)
            for tier in m.tiers.values():  # What the list states for a tier is as wrong.
                tier.price.pop(key, None)
        elif key in MORE:
            m.more[key] = Decimal(value)
        elif key == "ctx":
            m.context = int(value)
        elif key == "max":
            m.output = int(value)
        elif key == "bounded":
            m.bounded = True
        else:
            raise SystemExit(f"{OWN.name}: {word}?")
    return m


def correct(table: Table) -> None:
    for vendor, name, words in own_rows():
        models = table.setdefault(vendor, {})
        if words[0].startswith("like="):
            model = words[0].removeprefix("like=")
            for listed in [n for n in models if re.search(rf"(^|[./]){re.escape(model)}(@|$)", n)]:
                m = models.setdefault(listed.replace(model, name), copy.deepcopy(models[listed]))
                m.more = {**models[listed].more, **m.more}
        elif not words[0].startswith(("router=", "from=")):
            models[name] = read_row(words, models.get(name, Model({})))


def add_routers(table: Table) -> None:
    for vendor, name, words in own_rows():
        if words[0].startswith("router="):
            stated = dict(word.split("=", 1) for word in words)
            candidates = [m for n, m in table[vendor].items() if re.match(stated["router"], n, re.IGNORECASE) and not m.router]
            row = table[vendor][name] = dearest(candidates, Decimal(stated.get("fee", 0)))
            row.context = int(stated.get("ctx", row.context))
