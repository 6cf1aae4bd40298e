"""Keeps the connections of an app, and decides when a command may be sent again."""

import asyncio
import math
import os
import random
import time
from collections.abc import Awaitable, Callable
from typing import Any, TypeVar

import redis
import redis.asyncio

from ._blocking import is_blocking, sleep
from ._connection import Connection
from ._errors import CronosError, OutcomeUnknownError, UnavailableError, is_outage, is_temporary

R = TypeVar("R")

_IDLE_CONNECTIONS_MAX = 64
# Workers must notice a frozen node before their jobs fail (src/base/reconnect-times.ts).
_SOCKET_TIMEOUT_DEFAULT = 15


async def back_off(failures: int) -> None:
    await sleep(random.random() * min(1, 0.004 * 2 ** min(failures, 10)))


class Client:
    def __init__(
        self, url: str, namespace: str | None, retry_for: float, options: dict[str, Any]
    ) -> None:
        self.retry_for = retry_for
        self._namespace = namespace
        self._blocking = _settings(redis.ConnectionPool, url, options)
        self._asyncio = _settings(redis.asyncio.ConnectionPool, url, options)
        self.socket_timeout: float = self._blocking[1]["socket_timeout"]
        # A connection belongs to a process, and an asyncio connection also to its event loop.
        self._idle: dict[tuple[int, asyncio.AbstractEventLoop | None], list[Connection]] = {}

    async def connect(self) -> Connection:
        is_async = not is_blocking.get()
        connection_class, options = self._asyncio if is_async else self._blocking
        connection = Connection(connection_class(**options), is_async=is_async)
        await connection.open(self._namespace)
        return connection

    async def acquire(self) -> Connection:
        try:
            return self._idle_connections().pop()
        except IndexError:
            pass
        return await self.connect()

    async def release(self, connection: Connection) -> None:
        idle = self._idle_connections()
        if not connection.is_open:
            # The others have probably been lost too, and each would cost an attempt.
            await self.close()
        elif connection.is_reusable and len(idle) < _IDLE_CONNECTIONS_MAX:
            idle.append(connection)
        else:
            await connection.close()

    async def close(self) -> None:
        """Closes the idle connections of the current mode."""
        for connection in self._idle.pop(self._owner(), []):
            await connection.close()

    async def call(self, *command: str | bytes | int, retry_for: float | None = None) -> Any:
        """Sends a command that does no harm if it is applied twice."""
        return await self.perform(lambda connection: connection.call(*command), retry_for)

    async def call_once(self, *command: str | bytes | int) -> Any:
        """Sends a command that is repeated only if it cannot have been applied."""

        async def attempt(connection: Connection) -> Any:
            # An idle connection may have been lost, which must not look like a lost reply.
            await connection.call("PING")
            try:
                return await connection.call(*command)
            except UnavailableError as error:
                message = f"The reply to {command[0]!r} was lost, so it may have been applied"
                raise OutcomeUnknownError(message) from error

        return await self.perform(attempt)

    async def perform(
        self, use: Callable[[Connection], Awaitable[R]], retry_for: float | None = None
    ) -> R:
        """Like retrying(), and lends a connection to each attempt."""

        async def attempt() -> R:
            connection = await self.acquire()
            try:
                return await use(connection)
            finally:
                await self.release(connection)

        return await self.retrying(attempt, retry_for)

    async def retrying(
        self, attempt: Callable[[], Awaitable[R]], retry_for: float | None = None
    ) -> R:
        """Repeats `attempt` while the server is unreachable or busy."""
        deadline = time.monotonic() + (self.retry_for if retry_for is None else retry_for)
        may_retry = is_outage if deadline == math.inf else is_temporary
        failures = 0
        while True:
            try:
                return await attempt()
            except CronosError as error:
                if not may_retry(error) or time.monotonic() >= deadline:
                    raise
            failures += 1
            await back_off(failures)

    def _owner(self) -> tuple[int, asyncio.AbstractEventLoop | None]:
        return os.getpid(), None if is_blocking.get() else asyncio.get_running_loop()

    def _idle_connections(self) -> list[Connection]:
        owner = self._owner()
        if owner not in self._idle:
            for pid, loop in list(self._idle):
                if loop is not None and pid == owner[0] and loop.is_closed():
                    self._idle.pop((pid, loop), None)
        return self._idle.setdefault(owner, [])


def _settings(pool_class: Any, url: str, given: dict[str, Any]) -> tuple[Any, dict[str, Any]]:
    """Lets redis-py parse the URL. Returns the class of the connections and its arguments."""
    pool = pool_class.from_url(url, **given)
    options = {**pool.connection_kwargs, "decode_responses": False}
    options["socket_timeout"] = options.get("socket_timeout") or _SOCKET_TIMEOUT_DEFAULT
    options.setdefault("socket_connect_timeout", options["socket_timeout"])
    if int(redis.__version__.split(".")[0]) >= 5:
        options["protocol"] = 2
    # Before version 6, redis-py accepts a certificate for any host by default.
    if url.startswith("rediss:") and "ssl_cert_reqs" not in options:
        options.setdefault("ssl_check_hostname", True)
    return pool.connection_class, options
