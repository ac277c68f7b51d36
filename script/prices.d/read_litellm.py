"""Reads LiteLLM's list. The rows must match those of base/prices/litellm_prices.c."""

import functools
import re
from collections.abc import Iterator
from decimal import Decimal
from typing import Any

from hours import peak_hours
from kinds import LITELLM
from rows import PRICES, Model, Money, add_tier, decimal, inherited, settle_units

# Maps the list's vendor names to ours, as GENAI_VENDORS does.
LITELLM_VENDORS: dict[str, str | None] = {
    "text-completion-openai": "openai", "azure_text": "azure", "azure_ai": "azure", "bedrock_converse": "bedrock",
    "together_ai": "together", "fireworks_ai": "fireworks", "fireworks_ai-embedding-models": "fireworks",
    "dashscope": "alibaba", "nvidia_nim": "nvidia", "cohere_chat": "cohere", "vercel_ai_gateway": "vercel",
    "lambda_ai": "lambda", "jina_ai": "jina", "featherless_ai": "featherless", "meta_llama": "meta",
    "codestral": "mistral", "text-completion-codestral": "mistral", "text-completion-inception": "inception",
    "amazon_nova": "nova", "bigmodel": "zhipu", "bedrock_mantle": "bedrock-mantle", "xiaomi_mimo": "xiaomi",
    "github_copilot": None, "chatgpt": None, "microsoft_365_copilot": None, "opencode_go": None,
}
TIER_SUFFIXES = {"priority": "priority", "flex": "flex", "batches": "batch", "ultrafast": "ultrafast", "balanced": "balanced"}
FREE_OUTPUT = ("embedding", "rerank", "moderation")


@functools.cache
def litellm_kind(key: str, mode: str) -> tuple[str | None, int, str]:
    """Returns a key's word, the prompt length above which it applies, and its service tier."""
    match = re.fullmatch(rf"(.+?)(?:_above_(\d+)k_tokens)?(?:_({'|'.join(TIER_SUFFIXES)}))?", key)
    if not match or not re.search("cost|pric|multiplier", key):
        return None, 0, ""
    if match[1] != key and LITELLM.applied.get(match[1], ("",))[0] not in PRICES:
        LITELLM.expect_other(match[1], key)
        return None, 0, ""
    return LITELLM.word(match[1], mode), int(match[2] or 0) * 1000, TIER_SUFFIXES.get(match[3], "")


def litellm_classify(value: Any) -> None:
    """Looks up every kind of price in an entry, at any depth."""
    for item in value if isinstance(value, list) else []:
        litellm_classify(item)
    for key, item in value.items() if isinstance(value, dict) else []:
        litellm_kind(key, "")
        if isinstance(item, (dict, list)) and (key.endswith("_pricing") or not LITELLM.is_other(key)):
            litellm_classify(item)


def litellm_stated(entry: dict[str, Any]) -> dict[str, Model]:
    """Returns what an entry states for each tier; "" is the standard one. Except for input and output, 0 means unknown."""
    tiers = {"": Model({})}
    for key, stated in entry.items():
        word, above, tier = litellm_kind(key, entry.get("mode") or "")
        # Searches have one price for each size of their context.
        value = max(stated.values(), default=0) if word and isinstance(stated, dict) else stated
        if not word or not isinstance(value, (int, Decimal)) or (value <= 0 and word not in ("in", "out")):
            continue
        m = tiers.setdefault(tier, Model({}))
        into: Money = m.more if word not in PRICES else m.longer.setdefault(above, {}) if above else m.price
        into[word] = max(into.get(word, Decimal(0)), decimal(value, 1000000) if word in PRICES else decimal(value, 1, "1e-12"))
    return tiers


def litellm_prices(entry: dict[str, Any]) -> Model | None:
    tiers = litellm_stated(entry)
    m = tiers.pop("")
    ranges = [t for t in entry.get("tiered_pricing") or [] if "range" in t and "input_cost_per_token" in t]
    for i, one in enumerate(ranges):
        if i == 0:
            m.price.update(litellm_stated(one)[""].price)
        else:
            m.longer[int(one["range"][0])] = litellm_stated(one)[""].price
    if entry.get("mode") == "image_generation" and "iout" not in m.price:  # These are prices of steps, or only of the prompt.
        m.price, m.longer = {}, {}
    output = max((m.price[k] for k in ("aout", "iout") if k in m.price), default=None)
    if "out" not in m.price and (output is not None or entry.get("mode") in FREE_OUTPUT):
        m.price["out"] = output or Decimal(0)
    shorter = m.price
    for above in sorted(m.longer):
        shorter = m.longer[above] = inherited(shorter, m.longer[above])
    for tier, stated in tiers.items():
        add_tier(m, tier, stated)
    return settle_units(m)


def litellm_model(entry: dict[str, Any], today: str) -> Model | None:
    later = None
    for change in sorted(entry.get("scheduled_pricing") or [], key=lambda c: c["effective_at"]):
        if (day := change["effective_at"][:10]) <= today:
            entry = {**entry, **change}
        elif later is None and (then := litellm_prices({**entry, **change})):
            later = (day, then)
    if m := litellm_prices(entry):
        special = entry.get("provider_specific_entry") or {}
        m.more |= {word: decimal(special[word]) for word in ("fast", "us") if word in special}
        m.context = int(entry.get("max_input_tokens") or 0)
        m.output = int(entry.get("max_output_tokens") or 0)
        if off_peak := entry.get("off_peak_pricing"):
            add_tier(m, "off_peak", Model(inherited(m.price, litellm_stated(off_peak)[""].price)))
            m.peak = peak_hours(off_peak)
        m.later = later if any(m.price.values()) else None
    return m


def litellm_vendor(entry: dict[str, Any], name: str) -> tuple[str | None, str]:
    """Returns the vendor and the model name that a request would use."""
    theirs = entry["litellm_provider"]
    vendor = LITELLM_VENDORS.get(theirs, "vertex" if theirs.startswith("vertex_ai") else theirs)
    head, _, rest = name.partition("/")
    known = {theirs, "vertex_ai", "gemini", "cohere", "azure", "bedrock", "fireworks_ai", "text-completion-codestral"}
    if rest and (head in known or head == theirs.split("-")[0] or head.replace("-", "_") == theirs):
        name = rest
    return vendor, name


def litellm_entries(data: dict[str, Any]) -> Iterator[tuple[str, str, str, dict[str, Any]]]:
    """Yields each entry with its key, its vendor and its model's name."""
    for name, raw in data.items():
        if name == "sample_spec" or not isinstance(raw, dict):
            continue
        entry = data.get(raw["alias_of"], {}) if "alias_of" in raw else raw
        if "litellm_provider" not in entry:
            continue
        vendor, model = litellm_vendor(entry, name)
        if vendor:
            yield name, vendor, model, entry


def litellm_load(data: dict[str, Any], today: str) -> Iterator[tuple[str, str, Model]]:
    litellm_classify([e for name, e in data.items() if name != "sample_spec" and "litellm_provider" in e])
    for name, vendor, model, entry in litellm_entries(data):
        if m := litellm_model(entry, today):
            if m.more.get("video") and (high_res := litellm_prices(data.get(f"{name}-high-res", {}))):
                m.more["hd"] = high_res.more.get("video", Decimal(0))
            yield vendor, model, m
