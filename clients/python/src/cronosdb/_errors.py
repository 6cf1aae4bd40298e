"""The exceptions that the package raises, and those that a handler raises to control retries."""

import traceback
from typing import Literal

from ._values import Duration, to_ms


class CronosError(Exception):
    """The base class of the errors of this package."""


class ServerError(CronosError):
    """The server has refused a command."""

    def __init__(self, message: str, code: str = "ERR") -> None:
        super().__init__(message)
        self.code = code
        """The prefix of the error reply, such as NOPERM or DUPLICATEKEY."""


class ConflictError(ServerError):
    """A transaction was not applied, because others have changed what it read."""


class UnavailableError(CronosError):
    """The server cannot be reached, or the connection was lost."""


class OutcomeUnknownError(CronosError):
    """A write may have been applied. It was not repeated, because it could be applied twice."""

    def __init__(self, message: str, token: str | None = None) -> None:
        super().__init__(message)
        self.token = token
        """For a transaction: `COMMIT TOKEN <token>` reports its outcome for an hour."""


class JobError(CronosError):
    """A job or a run has ended without a result. Unknown and expired ones count as cancelled."""

    def __init__(
        self,
        message: str,
        state: Literal["failed", "cancelled"] = "failed",
        stack: str | None = None,
    ) -> None:
        super().__init__(message)
        self.state = state
        self.stack = stack
        """The traceback in the worker."""
        if stack:
            self.add_note(f"In the worker:\n{stack}")


class StepError(CronosError):
    """A step of a workflow has failed for good.

    It has the original exception only as text, because it must be the same in every replay.
    """

    def __init__(self, step: str, error: str, stack: str | None = None) -> None:
        super().__init__(step, error)
        self.step = step
        self.error = error
        """The type and message of the original exception, such as "ValueError: no address"."""
        self.stack = stack

    def __str__(self) -> str:
        return f'Step "{self.step}" failed: {self.error}'


class PermanentError(Exception):
    """Raise this in a task or a step to fail without further attempts."""


class RetryLater(Exception):
    """Raise this in a task or a step to fail the attempt, and choose the delay of the next one."""

    def __init__(self, message: str = "", *, countdown: Duration = 0) -> None:
        super().__init__(message)
        self.delay_ms = to_ms("countdown", countdown)


def is_temporary(error: BaseException) -> bool:
    """Whether the same request is likely to succeed in a moment."""
    if isinstance(error, ServerError):
        return error.code in ("TRYAGAIN", "BUSY")
    return isinstance(error, UnavailableError)


def is_outage(error: BaseException) -> bool:
    """Like is_temporary(), but includes a full disk or quota, which only workers wait for."""
    if isinstance(error, ServerError) and error.code in ("MISCONF", "OOM"):
        return True
    return is_temporary(error)


def describe(error: BaseException, stack_length: int) -> tuple[str, str]:
    """Returns the summary of an exception, and the end of its traceback."""
    if isinstance(error, StepError):
        return str(error), (error.stack or "")[-stack_length:]
    try:
        message = str(error)
    except Exception:
        message = "<str() failed>"
    summary = f"{type(error).__name__}: {message}" if message else type(error).__name__
    stack = "".join(traceback.format_exception(error))
    return _well_formed(summary[:4000]), _well_formed(stack[-stack_length:])


def _well_formed(text: str) -> str:
    return text.encode(errors="backslashreplace").decode()
