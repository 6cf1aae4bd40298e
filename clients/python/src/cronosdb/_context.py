"""What a handler can find out about the job or step that it is running."""

import threading
from contextvars import ContextVar
from dataclasses import dataclass
from typing import Any

from ._blocking import blocking
from ._client import Client
from ._values import reply_fields, to_json


class Job:
    """One attempt of a job. In a workflow, it is the delivery that is executing the run."""

    def __init__(self, client: Client, delivery_id: bytes, attempt: int, event: list[Any]) -> None:
        fields = reply_fields(event)
        tags = reply_fields(fields[b"meta"])
        self.id: str = fields[b"id"].decode()
        """The same in every attempt, so it can serve as an idempotency key."""
        self.topic: str = fields[b"topic"].decode()
        self.attempt = attempt
        """Counts from 1."""
        self.tags: dict[str, str] = {name.decode(): value.decode() for name, value in tags.items()}
        self.payload: bytes = fields[b"payload"]
        self.cancelled = threading.Event()
        """Set when the job is cancelled, times out or loses its lease. To stop, raise any error."""
        self._client = client
        self._delivery_id = delivery_id
        # Whether a transaction has acknowledged the job, or is about to.
        self._is_settled = False

    def __repr__(self) -> str:
        return f"<Job {self.topic}/{self.id}, attempt {self.attempt}>"

    async def aprogress(self, value: object) -> None:
        """Stores a JSON value of up to 16 KiB for the readers of `Handle.progress()`."""
        await self._client.call("EVENT.PROGRESS", self._delivery_id, to_json(value, "Progress"))

    progress = blocking(aprogress)


@dataclass(frozen=True)
class Step:
    """One attempt of a workflow's step."""

    name: str
    key: str
    """The same in every attempt. Pass it to other services as an idempotency key."""
    attempt: int


running_job: ContextVar[Job] = ContextVar("cronosdb.job")
running_step: ContextVar[Step] = ContextVar("cronosdb.step")


def current_job() -> Job:
    """Returns the job whose handler is running in this thread or asyncio task."""
    if job := running_job.get(None):
        return job
    raise RuntimeError("current_job() must be called in a task that a worker is running")


def current_step() -> Step:
    """Returns the step whose function is running in this thread or asyncio task."""
    if step := running_step.get(None):
        return step
    raise RuntimeError("current_step() must be called in the function of a workflow's step")
