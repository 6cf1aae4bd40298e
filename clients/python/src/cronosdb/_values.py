"""Converts between Python values and the JSON and milliseconds of the protocol."""

import contextlib
import json
import math
from datetime import datetime, timedelta
from types import UnionType
from typing import Any, TypeAlias

Duration: TypeAlias = float | timedelta
"""A number of seconds, or a timedelta."""

_RESULT_BYTES_MAX = 1024 * 1024
_SECONDS_MAX = 2**40 // 1000
_ENVELOPES = ('{"$cronos":"typed","value":', '{"$cronos":"parsed","value":')
_encode = json.JSONEncoder(ensure_ascii=False, allow_nan=False, separators=(",", ":")).encode


def check_type(field: str, value: object, kind: type | UnionType, expected: str) -> None:
    if not isinstance(value, kind):
        raise TypeError(f"{field} must be {expected}: got {value!r:.80}")


def to_ms(field: str, duration: Duration) -> int:
    seconds = duration.total_seconds() if isinstance(duration, timedelta) else duration
    if not isinstance(seconds, int | float) or not 0 <= seconds <= _SECONDS_MAX:
        expected = "seconds or a timedelta, from 0 to 34 years"
        raise ValueError(f"{field} must be {expected}: got {duration!r}")
    return math.ceil(round(seconds * 1000, 3))


def to_unix_ms(field: str, time: datetime) -> int:
    if not isinstance(time, datetime) or time.utcoffset() is None:
        raise ValueError(f"{field} must be a datetime with a time zone: got {time!r}")
    return math.ceil(round(time.timestamp() * 1000, 3))


def to_json(value: object, field: str = "Value") -> str:
    try:
        text = _encode(value)
    except (TypeError, ValueError, RecursionError) as error:
        raise TypeError(f"{field} cannot be stored as JSON: {error}") from None
    # UTF-8 has no lone surrogates, but JSON has an escape for them.
    return text if text.isascii() else text.encode(errors="backslashreplace").decode()


def to_limited_json(value: object, field: str) -> str:
    """Checks the size of a result here, because the server's refusal looks like a failed write."""
    text = to_json(value, field)
    if (size := len(text.encode())) > _RESULT_BYTES_MAX:
        raise ValueError(f"{field} must have at most {_RESULT_BYTES_MAX} bytes: got {size}")
    return text


def from_json(text: str | bytes | None) -> Any:
    """Text that is not JSON, which another client may have stored, is returned as it is."""
    if text is None:
        return None
    try:
        return json.loads(text)
    except ValueError:
        return text if isinstance(text, str) else text.decode(errors="replace")


def to_workflow_json(value: object, field: str) -> str:
    """Wraps a value that would otherwise be mistaken for an envelope of from_workflow_json()."""
    text = to_limited_json(value, field)
    if not text.startswith('{"$cronos":'):
        return text
    tagged = json.loads(text, object_pairs_hook=lambda pairs: {"$type": "Object", "value": pairs})
    return f"{_ENVELOPES[0]}{to_json(tagged)}}}"


def from_workflow_json(text: str | None) -> Any:
    """Unwraps the envelope in which the TypeScript library stores values with their types.

    A Date becomes its ISO text, a Set a list, and a Map a list of pairs.
    """
    if text is not None and text.startswith(_ENVELOPES):
        # Another client may have stored text that only begins like an envelope.
        with contextlib.suppress(ValueError, TypeError, LookupError):
            return json.loads(text, object_hook=_without_type)["value"]
    return from_json(text)


def _without_type(fields: dict[str, Any]) -> Any:
    match fields:
        case {"$type": "Object", "value": pairs}:
            return dict(pairs)
        case {"$type": "bigint", "value": digits}:
            return int(digits)
        case {"$type": _, "value": value}:
            return value
    return fields


def without_none(**fields: Any) -> dict[str, Any]:
    return {name: value for name, value in fields.items() if value is not None}


def reply_fields(reply: list[Any]) -> dict[bytes, Any]:
    """RESP2 sends a map as alternating names and values."""
    return dict(zip(reply[::2], reply[1::2], strict=True))
