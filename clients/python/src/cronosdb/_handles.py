"""The handles through which any process awaits or controls a job or a run."""

import json
import math
import secrets
import time
from collections.abc import AsyncIterator, Iterator
from typing import Any, Generic, TypeVar, cast

from ._blocking import blocking, run_blocking
from ._client import Client
from ._connection import Command, Connection
from ._errors import JobError
from ._values import Duration, from_json, from_workflow_json, reply_fields, to_ms, to_workflow_json

R_co = TypeVar("R_co", covariant=True)

WORKFLOW_TOPIC_PREFIX = "workflow."
_ENDED = (b"acknowledged", b"dead")


class Handle(Generic[R_co]):
    """Refers to a job. Every call reads the database."""

    def __init__(self, client: Client, name: str, id: str) -> None:
        self.name = name
        """The name of the task or workflow."""
        self.id = id
        self._client = client
        self._topic = name

    def __repr__(self) -> str:
        return f"<{type(self).__name__} {self.name}/{self.id}>"

    async def aget(self, timeout: Duration | None = None) -> R_co:
        """Waits for the result, also through restarts of the server.

        Raises JobError if there is none. After TimeoutError the work continues.
        """
        return cast(R_co, await self._result(_deadline(timeout)))

    get = blocking(aget)

    async def astate(self) -> str | None:
        """Returns the state, or None if the id is unknown.

        A job is "pending", "ready", "running", "retrying", "acknowledged" or "dead". A run is
        "running", "waiting", "completed", "failed" or "cancelled".
        """
        return await self._state()

    state = blocking(astate)

    async def acancel(self) -> bool:
        """Cancels the work, even if it is running. Returns False if it has ended."""
        return bool(await self._client.call_once(*self._cancel_command()))

    cancel = blocking(acancel)

    async def aprogress(self, timeout: Duration | None = None) -> AsyncIterator[Any]:
        """Yields the latest progress report until the work ends. A slow reader skips reports."""
        deadline, known = _deadline(timeout), 0
        while True:
            fields = await self._wait(deadline, known)
            if fields is None:
                return
            if fields[b"updates"] != known and fields[b"progress"] is not None:
                yield from_json(fields[b"progress"])
            if fields[b"state"] in _ENDED:
                return
            known = fields[b"updates"]

    def progress(self, timeout: Duration | None = None) -> Iterator[Any]:
        """Yields the latest progress report until the work ends. A slow reader skips reports."""
        reports = self.aprogress(timeout)

        async def next_report() -> Any:
            return await anext(reports, reports)

        while (report := run_blocking(next_report())) is not reports:
            yield report

    def _cancel_command(self) -> Command:
        # Before another argument, this id would be read as a keyword.
        if self.id.upper() == "PREFIX":
            return "EVENT.CANCEL", self._topic, self.id
        return "EVENT.CANCEL", self._topic, self.id, "UNLESS-ENDED"

    async def _state(self) -> str | None:
        state = await self._client.call("EVENT.STATE", self._topic, self.id)
        return None if state is None else str(state, "utf-8")

    async def _result(self, deadline: float) -> Any:
        fields = await self._wait(deadline)
        label = f"Job {self.name}/{self.id}"
        if fields is None:
            raise JobError(f"{label} was cancelled, has expired, or was never added", "cancelled")
        if fields[b"state"] == b"dead":
            error, stack = fields[b"error"] or b"", fields.get(b"stack", b"")
            raise JobError(f"{label} failed: {error.decode()}", "failed", stack.decode() or None)
        return from_json(fields[b"result"])

    async def _wait(self, deadline: float, known: int | None = None) -> dict[bytes, Any] | None:
        """Waits until the event has ended, or its number of progress reports is not `known`."""
        updates: Command = () if known is None else ("UPDATES", known)

        async def read(connection: Connection) -> Any:
            # A wait that outlasts the socket's timeout would look like a lost connection.
            seconds = min(self._client.socket_timeout / 2, deadline - time.monotonic())
            block = max(1, math.ceil(seconds * 1000))
            return await connection.call(
                "EVENT.RESULT", self._topic, self.id, "BLOCK", block, *updates
            )

        while True:
            reply = await self._client.perform(read, deadline - time.monotonic())
            if reply is None:
                return None
            fields = reply_fields(reply)
            if fields[b"state"] in _ENDED or known not in (None, fields[b"updates"]):
                return fields
            if time.monotonic() >= deadline:
                raise TimeoutError(f"{self.name}/{self.id} is still {fields[b'state'].decode()}")


class RunHandle(Handle[R_co]):
    """Refers to a run of a workflow."""

    def __init__(self, client: Client, name: str, id: str) -> None:
        super().__init__(client, name, id)
        self._topic = WORKFLOW_TOPIC_PREFIX + name

    async def asignal(self, name: str, data: object = None, *, id: str | None = None) -> bool:
        """Stores a signal until the run waits for it. A signal with a known id adds nothing.

        Returns False if the run has completed or was cancelled.
        """
        return bool(await self._client.call(*self._signal_command(name, data, id)))

    signal = blocking(asignal)

    async def aretry(self, *, force: bool = False) -> bool:
        """Continues a failed run at its failed step. Returns False if it has not failed."""
        options = ["FORCE"] if force else []
        return bool(await self._client.call_once("WORKFLOW.RETRY", self.name, self.id, *options))

    retry = blocking(aretry)

    def _signal_command(self, name: str, data: object, id: str | None) -> Command:
        text = to_workflow_json(data, f'Data of signal "{name}"')
        # With an id, the signal can be sent again after a lost reply.
        key = secrets.token_hex(12) if id is None else id
        return "WORKFLOW.SIGNAL", self.name, self.id, name, text, "ID", key

    def _cancel_command(self) -> Command:
        return "WORKFLOW.CANCEL", self.name, self.id

    async def _state(self) -> str | None:
        run = await self._read()
        return None if run is None else cast(str, run["state"])

    async def _read(self, retry_for: float | None = None) -> Any:
        reply = await self._client.call("WORKFLOW.GET", self.name, self.id, retry_for=retry_for)
        return None if reply is None else json.loads(reply)

    async def _result(self, deadline: float) -> Any:
        label = f"Run {self.id} of workflow {self.name}"
        revision = None
        while True:
            await self._wait(deadline)
            run = await self._read(deadline - time.monotonic())
            if run is None:
                raise JobError(f"{label} has expired, or was never started", "cancelled")
            if run["state"] == "completed":
                return from_workflow_json(run.get("result"))
            if run["state"] == "failed":
                stack = run.get("stop", {}).get("stack")
                raise JobError(f"{label} failed: {run.get('error')}", "failed", stack)
            if run["state"] == "cancelled":
                reason = f": {run['error']}" if "error" in run else ""
                raise JobError(f"{label} was cancelled{reason}", "cancelled")
            # The event has ended, but the run has not. It was retried between the two reads.
            if run["revision"] == revision:
                raise JobError(f"{label} has lost its event: retry() continues it", "cancelled")
            revision = run["revision"]


def _deadline(timeout: Duration | None) -> float:
    return math.inf if timeout is None else time.monotonic() + to_ms("timeout", timeout) / 1000
