"""Decimals and durations, which JSON holds as strings. They are spelled as pydantic spells them."""

from __future__ import annotations

import datetime
import decimal
import fractions
import re

_NUMERIC_STRING_TYPES = (decimal.Decimal, datetime.timedelta, fractions.Fraction, complex)
_DURATION = re.compile(r"(-?)P(?=.)(?:(\d+)Y)?(?:(\d+)D)?(?:T(?=.)(?:(\d+)H)?(?:(\d+)M)?(?:(\d+(?:\.\d+)?)S)?)?")
_DAYS_PER_YEAR = 365


class _AutomaticOption(str):
    """The value of an option that the client has chosen by itself, because the write has such strings."""

    __slots__ = ()


# The `same_change` under which two equal additions to such a string conflict, instead of counting once.
_NUMERIC_STRINGS = _AutomaticOption("numeric_strings")
# Marks a write that has such strings, but changes none of them.
_UNCHANGED_QUANTITIES = _AutomaticOption("standard")


def _format_duration(duration: datetime.timedelta) -> str:
    length = abs(duration)
    years, days = divmod(length.days, _DAYS_PER_YEAR)
    minutes, seconds = divmod(length.seconds, 60)
    hours, minutes = divmod(minutes, 60)
    date = "".join(f"{count}{unit}" for count, unit in [(years, "Y"), (days, "D")] if count)
    time = "".join(f"{count}{unit}" for count, unit in [(hours, "H"), (minutes, "M")] if count)
    if seconds or length.microseconds or not length:
        time += f"{seconds}.{length.microseconds:06}".rstrip("0").rstrip(".") + "S"
    return f"{'-' if duration.days < 0 else ''}P{date}{'T' if time else ''}{time}"


def _parse_duration(text: str) -> datetime.timedelta:
    if not (match := _DURATION.fullmatch(text)):
        raise ValueError(f"{text!r} is not an ISO 8601 duration")
    years, days, hours, minutes = (int(count or 0) for count in match.groups()[1:5])
    sign = -1 if match[1] else 1
    try:
        return sign * datetime.timedelta(
            days=years * _DAYS_PER_YEAR + days, hours=hours, minutes=minutes,
            microseconds=round(decimal.Decimal(match[6] or 0) * 1_000_000))
    except OverflowError:
        raise ValueError(f"the duration {text!r} is too long") from None


def _parse_decimal(text: str) -> decimal.Decimal:
    try:
        number = decimal.Decimal(text)
    except decimal.InvalidOperation:
        raise ValueError(f"{text!r} is not a decimal number") from None
    if not number.is_finite():
        raise ValueError(f"{text!r} is not a finite number")
    return number
