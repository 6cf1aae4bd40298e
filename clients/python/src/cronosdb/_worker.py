"""Runs the tasks and workflows of an app until it is stopped."""

from __future__ import annotations

import asyncio
import contextlib
import functools
import logging
import signal
import threading
from collections.abc import Iterable
from typing import TYPE_CHECKING, Any

from ._channel import Channel, Link
from ._connection import Command
from ._consumer import Consumer
from ._context import Job
from ._definitions import Definition
from ._errors import UnavailableError
from ._handlers import execute
from ._values import Duration, to_ms

if TYPE_CHECKING:
    from ._app import App

log = logging.getLogger("cronosdb")

CONCURRENCY_DEFAULT = 8
GRACE_DEFAULT = 30
_CONCURRENCY_MAX = 10_000
_GIVE_BACK_SECONDS = 2


class Worker:
    """Runs plain functions in threads, and coroutine functions on the event loop.

    `only` has the names of the tasks and workflows to run. `concurrency` applies to each of them
    that has no setting of its own. After stop(), handlers have `grace` to finish.
    """

    def __init__(
        self,
        app: App,
        *,
        only: Iterable[str] | None = None,
        concurrency: int = CONCURRENCY_DEFAULT,
        grace: Duration = GRACE_DEFAULT,
    ) -> None:
        self._client = app._client
        self._grace = to_ms("grace", grace) / 1000
        self._link = Link(self._client, self._prepare, self._on_push)
        self._namespace = ""
        self._loop: asyncio.AbstractEventLoop | None = None
        self._is_stopping = False
        self._stop_requested = asyncio.Event()
        self._grace_ended = asyncio.Event()
        self._consumers: dict[bytes, Consumer] = {}
        for definition in _select(app._definitions.values(), only):
            limit = definition._options.get("concurrency", concurrency)
            if type(limit) is not int or not 1 <= limit <= _CONCURRENCY_MAX:
                raise ValueError(f"concurrency must be from 1 to {_CONCURRENCY_MAX}: got {limit!r}")
            run = functools.partial(self._execute, definition)
            consumer = Consumer(definition, limit, self._link, run)
            self._consumers[consumer.name.encode()] = consumer

    def run(self) -> None:
        """Works until stop() is called. In the main thread, SIGTERM and SIGINT call it."""

        async def main() -> None:
            try:
                await self.arun()
            finally:
                await self._client.close()

        is_main = threading.current_thread() is threading.main_thread()
        numbers = (signal.SIGTERM, signal.SIGINT) if is_main else ()
        before = {number: signal.signal(number, lambda *_: self.stop()) for number in numbers}
        try:
            asyncio.run(main())
        finally:
            for number, handler in before.items():
                signal.signal(number, handler)

    async def arun(self) -> None:
        """Works on the running event loop until stop() is called. A worker can run only once.

        It reconnects by itself, and raises errors that reconnecting cannot fix.
        """
        if self._loop is not None:
            raise RuntimeError("A worker can run only once")
        self._loop = asyncio.get_running_loop()
        if self._is_stopping:
            return
        link = asyncio.create_task(self._link.maintain())
        tasks = [link, *map(asyncio.create_task, (self._finish(), self._grace_ended.wait()))]
        try:
            done, _ = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
            for task in done:
                task.result()
        finally:
            try:
                await self._give_back()
            finally:
                for task in tasks:
                    task.cancel()
                await asyncio.gather(*tasks, return_exceptions=True)

    def stop(self) -> None:
        """Takes no more jobs, and lets the running ones finish. Any thread may call it.

        After the grace period or a second call, unfinished jobs return to their queues.
        """
        event = self._grace_ended if self._is_stopping else self._stop_requested
        self._is_stopping = True
        if self._loop is not None:
            with contextlib.suppress(RuntimeError):
                self._loop.call_soon_threadsafe(event.set)

    async def _finish(self) -> None:
        await self._stop_requested.wait()
        log.info("Stopping: running jobs have %g s to finish", self._grace)
        consumers = self._consumers.values()
        for consumer in consumers:
            consumer.is_stopping = True
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(self._grace):
                if channel := self._link.channel:
                    await self._unsubscribe(channel)
                while running := [task for each in consumers for task in each.deliveries]:
                    await asyncio.wait(running)

    async def _unsubscribe(self, channel: Channel) -> None:
        requests = (channel.request("EVENT.UNSUBSCRIBE", name) for name in self._consumers)
        await asyncio.gather(*requests, return_exceptions=True)

    async def _give_back(self) -> None:
        """Returns the unfinished jobs without a failed attempt. Otherwise their leases expire."""
        jobs = [job for consumer in self._consumers.values() for job in consumer.abandon()]
        if jobs:
            log.warning("Stopping without waiting for %d jobs, which will run again", len(jobs))
        if not jobs or (channel := self._link.channel) is None:
            return
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(_GIVE_BACK_SECONDS):
                await self._unsubscribe(channel)
                requests = (channel.request("EVENT.POSTPONE", job._delivery_id, 0) for job in jobs)
                await asyncio.gather(*requests, return_exceptions=True)

    async def _prepare(self, channel: Channel) -> None:
        consumers = self._consumers.values()
        if any(consumer.definition.is_workflow for consumer in consumers):
            self._namespace = (await channel.request("NAMESPACE", "CURRENT")).decode()
        # The server keeps the jobs of a lost connection only for a few seconds.
        for consumer in sorted(consumers, key=lambda each: not each.deliveries):
            await consumer.subscribe(channel)
        if self._is_stopping:
            await self._unsubscribe(channel)
        else:
            log.info("Working on %s", ", ".join(each.definition.name for each in consumers))

    def _on_push(self, message: list[Any]) -> None:
        match message:
            case [b"event", name, delivery_id, attempt, event]:
                self._consumers[name].receive(Job(self._client, delivery_id, attempt, event))
            case [b"event.revoked", name, delivery_id, _]:
                self._consumers[name].revoke(delivery_id)
            case [b"event.ended", _, reason]:
                # Subscribing again shows whether the reason is temporary.
                raise UnavailableError(f"A subscription has ended: {reason.decode()}")

    async def _execute(self, definition: Definition[..., Any], job: Job) -> Command | None:
        return await execute(definition, job, self._namespace, lambda: self._is_stopping)


def _select(
    definitions: Iterable[Definition[..., Any]], only: Iterable[str] | None
) -> list[Definition[..., Any]]:
    local = [definition for definition in definitions if not definition._options.get("remote")]
    known = [definition.name for definition in local]
    wanted = known if only is None else list(only)
    for name in wanted:
        if name not in known:
            raise ValueError(f"The app has no task or workflow {name!r}: it has {known}")
    if not wanted:
        raise ValueError("There is no task or workflow to run: import the modules that define them")
    return [definition for definition in local if definition.name in wanted]
