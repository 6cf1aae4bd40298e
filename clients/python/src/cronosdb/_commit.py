"""Runs a function as a transaction, and applies its writes once even if the connection is lost.

The function runs again only if its writes were not applied: after a conflict, after a connection
that was lost before COMMIT, or when the server says so for the token of a COMMIT without a reply.
"""

import asyncio
import contextlib
import functools
import inspect
import secrets
import time
from collections.abc import Awaitable, Callable, Coroutine
from dataclasses import dataclass
from typing import Any, TypeVar, cast

from ._blocking import is_blocking
from ._client import Client, back_off
from ._connection import Connection
from ._context import Job
from ._errors import (
    ConflictError,
    CronosError,
    OutcomeUnknownError,
    ServerError,
    UnavailableError,
    is_temporary,
)

R = TypeVar("R")
M = TypeVar("M", bound=Callable[..., Coroutine[Any, Any, Any]])

_TRIES_MAX = 20
_OUTCOME_SECONDS_MIN = 30


@dataclass
class _NotApplied:
    """Nothing was written, and another try may succeed."""

    reason: Exception


class Attempt:
    """The connection as one call of a transaction's function sees it."""

    def __init__(self, connection: Connection) -> None:
        self.acknowledged: Job | None = None
        self.has_json_replies = False
        self.is_over = False
        self.is_doomed = False
        """Whether a conflict or an outage has failed a call."""
        self.operations: list[Coroutine[Any, Any, Any]] = []
        self._connection = connection
        # Concurrent calls of an async function take turns on the connection.
        self._turn = contextlib.nullcontext() if is_blocking.get() else asyncio.Lock()

    async def call(self, *command: str | bytes | int) -> Any:
        async with self._turn:
            if self.is_over:
                raise RuntimeError("The transaction has ended: use tx only inside its function")
            try:
                return await self._connection.call(*command)
            except CronosError as error:
                self.is_doomed |= isinstance(error, ConflictError) or is_temporary(error)
                raise

    async def end(self) -> None:
        async with self._turn:
            self.is_over = True

    def check_awaited(self) -> None:
        """Without this check, a forgotten await would commit only a part of the transaction."""
        for each in self.operations:
            if inspect.getcoroutinestate(each) != inspect.CORO_CLOSED:
                raise RuntimeError(f"{each.__qualname__}() was not awaited, so nothing was written")


def operation(method: M) -> M:
    """Marks a method of `tx` that must have ended when the transaction's function returns."""

    @functools.wraps(method)
    def call(self: Any, /, *args: Any, **kwargs: Any) -> Any:
        coroutine = method(self, *args, **kwargs)
        self._attempt.operations.append(coroutine)
        return coroutine

    return cast(M, call)


async def run_transaction(client: Client, function: Callable[[Attempt], Awaitable[R]]) -> R:
    connection: Connection | None = None

    async def begin() -> Connection:
        # The server gives priority to the connection that has had a conflict, so keep using it.
        nonlocal connection
        if connection is not None and not connection.is_open:
            await client.close()
            connection = None
        connection = connection or await client.acquire()
        connection.is_in_transaction = True
        try:
            await connection.call("BEGIN")
        except ServerError as error:
            await connection.close()
            if isinstance(error, ConflictError):
                raise UnavailableError(str(error)) from error
            raise
        return connection

    try:
        tries = 1
        while isinstance(
            outcome := await _try_once(client, await client.retrying(begin), function), _NotApplied
        ):
            if tries == _TRIES_MAX:
                outcome.reason.add_note(f"The transaction was tried {tries} times")
                raise outcome.reason
            await back_off(tries)
            tries += 1
        return outcome
    finally:
        if connection is not None:
            await client.release(connection)


async def _try_once(
    client: Client, connection: Connection, function: Callable[[Attempt], Awaitable[R]]
) -> R | _NotApplied:
    attempt = Attempt(connection)
    is_committed = False
    try:
        try:
            result = await function(attempt)
            attempt.check_awaited()
        except Exception as error:
            await attempt.end()
            try:
                await connection.call("ROLLBACK")
                connection.is_in_transaction = False
            except CronosError:
                await connection.close()
            # The cause is checked at the connection, because the function may have wrapped it.
            if attempt.is_doomed:
                return _NotApplied(error)
            raise
        await attempt.end()
        failure = await _commit(client, connection)
        is_committed = failure is None
        return result if failure is None else failure
    finally:
        attempt.is_over = True
        if attempt.acknowledged is not None:
            attempt.acknowledged._is_settled = is_committed


async def _commit(client: Client, connection: Connection) -> _NotApplied | None:
    if not connection.is_open:
        return _NotApplied(UnavailableError("The connection was lost during the transaction"))
    # Tokens begin with the time, so that the server stores recent ones next to each other.
    token = f"{time.time_ns() // 1_000_000:012x}{secrets.token_hex(14)}"
    try:
        await connection.call("COMMIT", "TOKEN", token)
        connection.is_in_transaction = False
        return None
    except ConflictError as conflict:
        connection.is_in_transaction = False
        return _NotApplied(conflict)
    except CronosError as error:
        failure = error
    # An error reply is no proof either: a shard or a leader may have failed during the commit.
    await connection.close()
    try:
        retry_for = max(client.retry_for, _OUTCOME_SECONDS_MIN)
        await client.call("COMMIT", "TOKEN", token, retry_for=retry_for)
        return None
    except ConflictError:
        pass
    except CronosError as error:
        advice = f"COMMIT TOKEN {token} reports within an hour whether it was applied"
        message = f"The outcome of the transaction is unknown ({failure}). {advice}"
        raise OutcomeUnknownError(message, token) from error
    if is_temporary(failure):
        return _NotApplied(failure)
    raise failure
