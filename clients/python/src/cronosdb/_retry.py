"""The retry policy of jobs and steps."""

import random
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

from ._values import Duration, check_type, to_ms, without_none

STEP_ATTEMPTS_DEFAULT = 6


@dataclass(frozen=True, kw_only=True)
class Retry:
    """How often and when failed work is repeated. For jobs, the topic provides the defaults."""

    attempts: int | None = None
    """Includes the first attempt. Default: 6."""
    backoff: Duration | Sequence[Duration] | None = None
    """The first delay, which then doubles; or all delays, of which the last repeats. Default: 1."""
    max_backoff: Duration | None = None
    """The longest delay. Default: an hour, or the longest `backoff`."""
    jitter: float | None = None
    """0 to 1: each delay is shortened at random by up to this fraction."""

    def __post_init__(self) -> None:
        # The server ignores an invalid policy in the tag of a job, so it must be refused here.
        attempts = self.attempts
        if attempts is not None and (type(attempts) is not int or not 1 <= attempts <= 1_000_000):
            raise ValueError(f"attempts must be an integer from 1 to 1000000: got {attempts!r}")
        if self.jitter is not None and not 0 <= self.jitter <= 1:
            raise ValueError(f"jitter must be from 0 to 1: got {self.jitter!r}")
        if isinstance(self.backoff, Sequence) and not 1 <= len(self.backoff) <= 100:
            raise ValueError(f"backoff must have 1 to 100 delays: got {len(self.backoff)}")
        policy_of(self)


def policy_of(*policies: Retry | None) -> dict[str, Any]:
    """Returns the form of the protocol. The fields of later policies take precedence."""
    fields: dict[str, Any] = {}
    for retry in policies:
        if retry is None:
            continue
        check_type("retry", retry, Retry, "like Retry(attempts=3)")
        fields |= without_none(attempts=retry.attempts, jitter=retry.jitter)
        if isinstance(retry.backoff, Sequence):
            fields["backoffMs"] = [to_ms("backoff", delay) for delay in retry.backoff]
        elif retry.backoff is not None:
            fields["backoffMs"] = to_ms("backoff", retry.backoff)
        if retry.max_backoff is not None:
            fields["maxBackoffMs"] = to_ms("max_backoff", retry.max_backoff)
    return fields


def backoff_ms(policy: dict[str, Any], failures: int) -> int:
    """The server computes this delay for jobs, but leaves it to the worker for steps."""
    backoff = policy.get("backoffMs", 1000)
    if isinstance(backoff, list):
        delay, longest = backoff[min(failures, len(backoff)) - 1], max(backoff)
    else:
        delay, longest = backoff * 2 ** min(failures - 1, 40), backoff
    delay = min(delay, policy.get("maxBackoffMs", max(3_600_000, longest)))
    return int(delay * (1 - policy.get("jitter", 0) * random.random()))
