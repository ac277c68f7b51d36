"""Turns LiteLLM's off-peak windows into peak hours. The text must match that of base/prices/litellm_hours.c."""

import datetime
import itertools
import zoneinfo
from typing import Any

DAY = 1440
DAYS = ("mon", "tue", "wed", "thu", "fri", "sat", "sun")


def minute_of(text: str) -> int:
    return int(text[:2]) * 60 + int(text[3:])


def peak_week(off_peak: dict[str, Any]) -> list[bool]:
    """Returns whether each minute from Monday, 00:00 UTC, has the full price."""
    zone = zoneinfo.ZoneInfo(off_peak.get("weekday_timezone", "UTC"))
    # A zone with daylight saving time has two offsets, and fails here.
    offset, = {zone.utcoffset(datetime.datetime(2038, month, 1, tzinfo=zone)) or datetime.timedelta() for month in (1, 7)}
    week = [True] * (7 * DAY)
    for window in (off_peak, *off_peak.get("windows", [])):
        ranges = window.get("hours_utc", [])
        for text in [ranges] if isinstance(ranges, str) else ranges:
            start, end = map(minute_of, text.split("-"))
            for day, i in itertools.product(range(7), range((end - start - 1) % DAY + 1)):
                at = day * DAY + (start + i) % DAY
                weekday = (at + int(offset.total_seconds()) // 60) // DAY % 7 + 1
                week[at] = week[at] and weekday not in window.get("weekdays", range(1, 8))
    return week


def peak_hours(off_peak: dict[str, Any]) -> str:
    week, words = peak_week(off_peak), []
    for minutes, same in itertools.groupby(range(7), lambda day: week[day * DAY:(day + 1) * DAY]):
        days = [DAYS[day] for day in same]
        if any(minutes) and len(days) < len(DAYS):
            words.append(days[0] if len(days) == 1 else f"{days[0]}-{days[-1]}")
        for is_peak, run in itertools.groupby(range(DAY), minutes.__getitem__):
            span = list(run)
            if is_peak:
                words.append("-".join(f"{m // 60:02}:{m % 60:02}" for m in (span[0], span[-1] + 1)))
    return ",".join(words)
