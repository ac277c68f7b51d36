"""One row of the price list, its text, and the rules for model names."""

import pathlib
import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from decimal import ROUND_CEILING, Decimal
from typing import Any

ROOT = pathlib.Path(__file__).resolve().parents[2]

Money = dict[str, Decimal]  # Dollars per million tokens, keyed by the names in PRICES.


@dataclass
class Model:
    """One row of the price list."""

    price: Money
    longer: dict[int, Money] = field(default_factory=dict)  # Prices for prompts above each token count.
    more: Money = field(default_factory=dict)  # Per-unit prices and multipliers, keyed by MORE.
    context: int = 0
    output: int = 0
    bounded: bool = False  # The output limit also covers hidden reasoning tokens.
    later: tuple[str, Model] | None = None  # A future price and the date it takes effect.
    tiers: dict[str, Model] = field(default_factory=dict)  # The prices that a list states for each service tier.
    router: bool = False
    peak: str = ""  # The hours outside which the tier off_peak applies.


Table = dict[str, dict[str, Model]]  # By vendor and model.

# The price that each token kind falls back to when it has none of its own.
KINDS = {"read": "in", "write": "in", "hour": "write", "ain": "in", "iin": "in", "think": "out", "aout": "out", "iout": "out",
         "aread": "read", "iread": "read", "xread": "read", "cite": "in", "vin": "in", "vout": "out"}
PRICES = ("in", "out", *KINDS)
TIERS = ("priority", "flex", "fast", "batch", "ultrafast", "balanced", "off_peak")
UNITS = ("video", "char", "second", "image")  # They price a model that has no token prices.
MORE = ("request", "video", "hd", "search", "files", "maps", "char", "second", "spoken", "image", "fee", *TIERS, "us", "region",
        "gov")


def decimal(value: Any, scale: Decimal | int = 1, places: str = "1e-6") -> Decimal:
    """Rounds to 15 digits to remove float noise, then up; by default to whole picodollars per token."""
    exact = Decimal(f"{Decimal(str(value)) * scale:.15g}")
    return exact.quantize(Decimal(places), rounding=ROUND_CEILING)


def price_of(price: Money, key: str) -> Decimal:
    return price[key] if key in price else price_of(price, KINDS[key])


def prices_above(m: Model, tokens: int) -> Money:
    """Returns the prices of a prompt with more than this many tokens."""
    reached = [above for above in m.longer if above <= tokens]
    return m.longer[max(reached)] if reached else m.price


def inherited(others: Money, stated: Money) -> Money:
    """Puts stated prices over others. A price that only repeated its general kind's follows that kind."""
    own = {k: v for k, v in others.items() if k not in KINDS or v != others.get(KINDS[k])}
    return {**own, **stated}


def settle_units(m: Model) -> Model | None:
    """Prices a model by tokens or by unit, never both. Returns None if it has neither."""
    if any(m.price.values()) or not any(m.more.get(k) for k in UNITS):
        m.more = {k: v for k, v in m.more.items() if k not in UNITS}
    else:
        m.price = {"in": Decimal(0), "out": Decimal(0)}
    return m if "in" in m.price and "out" in m.price else None


def times(base: Money, other: Money, keys: tuple[str, ...] = ("in", "out")) -> Decimal:
    """Returns the largest ratio of the other prices to the base ones."""
    ratios = [other[k] / base[k] for k in keys if base.get(k) and k in other]
    return max(ratios, default=Decimal(0)).quantize(Decimal("1e-9"), rounding=ROUND_CEILING)


def add_tier(m: Model, tier: str, stated: Model) -> None:
    if tier not in m.tiers and (factor := times(m.price, stated.price)):
        m.more[tier], m.tiers[tier] = factor, stated


def exact_tier(m: Model, tier: str) -> Model | None:
    """Returns a tier's prices if its multiplier misses one by over 0.5 %. See price_row_add_tier()."""
    stated, exact, differs = m.tiers[tier], {}, False
    for above, usual in {0: m.price, **m.longer}.items():
        scaled = {k: decimal(v * m.more[tier]) for k, v in usual.items()}
        there = {k: v for k, v in (stated.longer.get(above, {}) if above else stated.price).items() if k in usual}
        differs = differs or any(abs(v - scaled[k]) * 200 > v for k, v in there.items())
        exact[above] = inherited(scaled, there)
    return Model(exact.pop(0), exact) if differs else None


# --- names ---

REGION = r"[a-z]+(-[a-z]+)+-\d/"
# The prefixes of Bedrock's inference profiles. Must match profile_bedrock_id() in node/llm/profile/profile.c.
GEOGRAPHIES = ("us", "us-gov", "eu", "apac", "au", "jp", "ca", "in", "sa", "global")


def without_geography(name: str) -> str:
    head, _, rest = name.partition(".")
    return rest if head in GEOGRAPHIES else name


def family(name: str) -> str:
    """Returns the model's family name. Must match catalogue_family() in catalogue.c."""
    if match := re.match(r"(ft:[^:]+):", name):
        return match[1]
    return re.sub(r"-latest$|-\d{4}-\d\d-\d\d$|-\d{8}$", "", name)


def is_requestable(vendor: str, name: str) -> bool:
    """Returns whether a request or `same_as` can use this name. Some lists also have entries for sizes and API variants."""
    if vendor in ("openrouter", "vercel"):
        return "/" in name
    is_global = vendor == "azure" and re.match(r"(global|global-standard)/", name)
    return not is_global and "mantle/" not in name and " " not in name and not re.search(r"(\d|max)-x-(\d+|max)/", name)


# --- text ---

def number(value: Decimal) -> str:
    text = f"{value:f}"
    return text.rstrip("0").rstrip(".") if "." in text else text


def write_money(price: Money) -> Iterator[str]:
    for key in PRICES:
        kind = KINDS.get(key)
        if key in price and (kind is None or price[key] != price_of(price, kind)):
            yield f"{key}={number(price[key])}"


def write_prices(m: Model) -> Iterator[str]:
    yield from write_money(m.price)
    for above, price in sorted(m.longer.items()):
        if list(write_money(price)) != list(write_money(prices_above(m, above - 1))):
            yield from (f">{above}", *write_money(price))


def write_row(m: Model) -> str:
    more = dict(m.more)
    exact = {tier: prices for tier in TIERS if tier in m.tiers and (prices := exact_tier(m, tier))}
    for tier, prices in exact.items():  # Reservations use the multiplier, so it must cover the dearest ratio.
        ratios = (times(prices_above(m, n), prices_above(prices, n), ("in", "out", "write", "hour")) for n in (0, *m.longer))
        more[tier] = max(ratios)
    words = [f"{k}={number(more[k])}" for k in MORE if more.get(k)]
    words += [f"{k}={v}" for k, v in (("peak", m.peak), ("ctx", m.context), ("max", m.output)) if v]
    words += [k for k, v in (("bounded", m.bounded), ("router", m.router)) if v]
    words += write_prices(m)
    for tier, prices in exact.items():
        words += [f"+{tier}", *write_prices(prices)]
    return " ".join([*words, *([f"@{m.later[0]}", *write_prices(m.later[1])] if m.later else [])])
