"""A worker's connection, on which the server pushes deliveries and commands are pipelined."""

import asyncio
import collections
import contextlib
import logging
import math
from collections.abc import Awaitable, Callable
from typing import Any, NoReturn

from ._client import Client, back_off
from ._connection import Connection
from ._errors import CronosError, ServerError, UnavailableError, is_outage

log = logging.getLogger("cronosdb")

_FAILURES_PER_WARNING = 100


class Channel:
    def __init__(self, connection: Connection, on_push: Callable[[list[Any]], None]) -> None:
        self._connection = connection
        self._on_push = on_push
        self._unsent: list[bytes] = []
        self._has_unsent = asyncio.Event()
        self._replies: collections.deque[asyncio.Future[Any]] = collections.deque()
        self._is_closed = False

    async def request(self, *command: str | bytes | int) -> Any:
        """The commands of one turn of the event loop share a system call and a sync to disk."""
        if self._is_closed:
            raise UnavailableError("The connection to the server was lost")
        self._unsent.extend(self._connection.pack(command))
        self._has_unsent.set()
        reply = asyncio.get_running_loop().create_future()
        self._replies.append(reply)
        return await reply

    async def write(self) -> None:
        # Before Python 3.12, a send that has just finished can swallow the task's cancellation.
        while not self._is_closed:
            await self._has_unsent.wait()
            self._has_unsent.clear()
            data, self._unsent = b"".join(self._unsent), []
            await self._connection.send([data])

    async def read(self) -> NoReturn:
        while True:
            try:
                message = await self._connection.receive()
            except ServerError as error:
                if not (self._connection.is_open and self._replies):
                    raise
                message = error
            # No command of a worker has a list as its reply.
            if isinstance(message, list):
                self._on_push(message)
            else:
                _settle(self._replies.popleft(), message)

    async def close(self) -> None:
        self._is_closed = True
        while self._replies:
            _settle(self._replies.popleft(), UnavailableError("The connection was lost"))
        await self._connection.close()


def _settle(reply: asyncio.Future[Any], outcome: object) -> None:
    if reply.done():
        return
    if isinstance(outcome, Exception):
        reply.set_exception(outcome)
    else:
        reply.set_result(outcome)


class Link:
    """Keeps a channel open, and repeats on the next one what a lost one has not answered."""

    def __init__(
        self,
        client: Client,
        prepare: Callable[[Channel], Awaitable[None]],
        on_push: Callable[[list[Any]], None],
    ) -> None:
        self.channel: Channel | None = None
        """The open channel, once `prepare` has finished on it."""
        self._client = client
        self._prepare = prepare
        self._on_push = on_push
        self._is_ready = asyncio.Event()
        self._has_been_ready = False
        self._failures = 0

    async def request(self, *command: str | bytes | int) -> Any:
        """Waits for the reply for as long as the server is unreachable or cannot write."""

        async def attempt() -> Any:
            while self.channel is None:
                await self._is_ready.wait()
            return await self.channel.request(*command)

        return await self._client.retrying(attempt, math.inf)

    async def maintain(self) -> NoReturn:
        """Raises the errors that reconnecting cannot fix, such as a wrong password."""
        while True:
            try:
                await self._serve(Channel(await self._client.connect(), self._on_push))
            except CronosError as error:
                # A server that is shutting down refuses a subscription without a specific code.
                is_vague = isinstance(error, ServerError) and error.code == "ERR"
                if not (is_outage(error) or (is_vague and self._has_been_ready)):
                    raise
                if self._failures % _FAILURES_PER_WARNING == 0:
                    log.warning("No connection to the server, trying again: %s", error)
            self._failures += 1
            await back_off(self._failures)

    async def _serve(self, channel: Channel) -> None:
        parts = (channel.read(), channel.write(), self._watch(channel))
        tasks = [asyncio.create_task(part) for part in parts]
        try:
            await asyncio.gather(*tasks)
        finally:
            self.channel = None
            self._is_ready.clear()
            for task in tasks:
                task.cancel()
            await channel.close()
            await asyncio.gather(*tasks, return_exceptions=True)

    async def _watch(self, channel: Channel) -> NoReturn:
        await self._prepare(channel)
        if self._failures > 0:
            log.warning("The connection to the server is restored")
        self._failures = 0
        self._has_been_ready = True
        self.channel = channel
        self._is_ready.set()
        # With regular replies, the socket's timeout means that the network or the server is gone.
        while True:
            await asyncio.sleep(self._client.socket_timeout / 3)
            with contextlib.suppress(ServerError):
                await channel.request("PING")
