"""Handles the deliveries of one task or workflow in a worker.

The subscription has as many credits as handlers, so nothing is prefetched: a job never waits behind
a slow one while another worker is idle, and a job with a higher priority is always the next one.
"""

import asyncio
import logging
import secrets
from collections.abc import Callable, Coroutine
from typing import Any

from ._blocking import run_blocking
from ._channel import Channel, Link
from ._connection import Command
from ._context import Job
from ._definitions import Definition, Task
from ._errors import ServerError
from ._handlers import failure_answer
from ._retry import policy_of
from ._schedules import ScheduleOptions, set_command
from ._threads import Threads
from ._values import to_json, without_none

log = logging.getLogger("cronosdb")

_FIRST_EXTENSION_SECONDS_MAX = 1.0


class _Delivery:
    def __init__(self, job: Job) -> None:
        self.job = job
        self.work: asyncio.Future[Command | None] | None = None
        self.lease: asyncio.TimerHandle | asyncio.Task[None] | None = None

    def interrupt(self) -> None:
        """A coroutine is cancelled. A thread cannot be, so its handler only gets the event."""
        self.job.cancelled.set()
        if isinstance(self.work, asyncio.Task):
            self.work.cancel()


class Consumer:
    def __init__(
        self,
        definition: Definition[..., Any],
        concurrency: int,
        link: Link,
        execute: Callable[[Job], Coroutine[Any, Any, Command | None]],
    ) -> None:
        self.name = secrets.token_hex(12)
        self.definition = definition
        self.is_stopping = False
        self.deliveries: dict[asyncio.Task[None], _Delivery] = {}
        self._concurrency = concurrency
        self._link = link
        self._execute = execute
        self._threads = Threads()
        # The server replaces a cancelled job at once, although its handler may still be running.
        self._slots = asyncio.Semaphore(concurrency)
        # The length of the lease is unknown until the first extension.
        self._first_extension_seconds = 0.0

    async def subscribe(self, channel: Channel) -> None:
        """Declares the settings first. They are gone if the topic was deleted meanwhile."""
        definition, options = self.definition, self.definition._options
        policy = without_none(
            retry=policy_of(definition._job_retry) or None,
            deadLetterTopic=options.get("dead_letter_topic"),
        )
        if policy:
            await channel.request("EVENT.POLICY", definition.topic, to_json(policy))
        if "cron" in options:
            zone = ScheduleOptions(timezone=options.get("timezone", "UTC"))
            await channel.request(*set_command("cron", options["cron"], definition.s(), zone))
        if self.is_stopping:
            return
        held = b",".join(delivery.job._delivery_id for delivery in self.deliveries.values())
        await channel.request(
            *("EVENT.SUBSCRIBE", definition.topic, "GROUP", "workers", "NAME", self.name),
            *("HANDLERS", self._concurrency, "CREDITS", self._concurrency, "HELD", held),
        )

    def receive(self, job: Job) -> None:
        delivery = _Delivery(job)
        task = asyncio.create_task(self._deliver(delivery))
        self.deliveries[task] = delivery
        task.add_done_callback(self.deliveries.pop)

    def revoke(self, delivery_id: bytes) -> None:
        for delivery in self.deliveries.values():
            if delivery.job._delivery_id == delivery_id and not delivery.job._is_settled:
                delivery.interrupt()

    def abandon(self) -> list[Job]:
        """Gives up the unfinished deliveries, and returns their jobs."""
        self.is_stopping = True
        self._threads.close()
        for task, delivery in self.deliveries.items():
            delivery.interrupt()
            task.cancel()
        return [delivery.job for delivery in self.deliveries.values()]

    async def _deliver(self, delivery: _Delivery) -> None:
        job = delivery.job

        def keep_lease() -> None:
            delivery.lease = asyncio.create_task(self._keep_lease(job))

        # Most jobs end before their first extension, and a timer costs less than a task.
        loop = asyncio.get_running_loop()
        delivery.lease = loop.call_later(self._first_extension_seconds, keep_lease)
        try:
            async with self._slots:
                answer = await self._attempt(delivery)
        finally:
            delivery.lease.cancel()
        if answer is None or job._is_settled:
            return
        try:
            await self._link.request(*answer)
        except ServerError as error:
            log.error("The outcome of job %s/%s was not stored: %s", job.topic, job.id, error)

    async def _attempt(self, delivery: _Delivery) -> Command | None:
        job, definition = delivery.job, self.definition
        give_back = ("EVENT.POSTPONE", job._delivery_id, 0)
        if self.is_stopping or job.cancelled.is_set():
            return give_back
        work: asyncio.Future[Command | None]
        if definition.is_async:
            work = delivery.work = asyncio.ensure_future(self._execute(job))
        else:
            work = delivery.work = self._threads.run(lambda: run_blocking(self._execute(job)))
        timeout = definition._timeout if isinstance(definition, Task) else None
        await asyncio.wait([work], timeout=timeout)
        if work.done():
            return give_back if work.cancelled() else work.result()
        answer = failure_answer(job, TimeoutError(f"The attempt took longer than {timeout} s"))
        delivery.interrupt()
        return answer

    async def _keep_lease(self, job: Job) -> None:
        """Extends the lease three times per lease time, so that one late request does no harm."""
        try:
            while lease_ms := await self._link.request("EVENT.EXTEND", job._delivery_id):
                self._first_extension_seconds = min(lease_ms / 3000, _FIRST_EXTENSION_SECONDS_MAX)
                await asyncio.sleep(lease_ms / 3000)
        except ServerError as error:
            log.error("The lease of job %s/%s was not extended: %s", job.topic, job.id, error)
        else:
            self.revoke(job._delivery_id)
