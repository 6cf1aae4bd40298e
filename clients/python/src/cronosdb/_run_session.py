"""A worker's hold on a run, from its claim until the delivery ends.

docs/reference/workflow-protocol.md describes the requests and the rows of steps.
"""

import hashlib
import json
import math
import time
from collections.abc import Awaitable, Callable
from typing import Any, Self, TypeAlias
from urllib.parse import quote

from ._commit import Attempt, run_transaction
from ._context import Job
from ._definitions import Definition
from ._errors import ServerError
from ._values import to_json

Row: TypeAlias = dict[str, Any]

_ID_LENGTH_MAX = 128
_HASH_LENGTH = 32


class DeliveryEnded(BaseException):
    """The run was suspended, has ended, or belongs to another worker. Nothing more is stored."""

    def __init__(self, error: Exception | None = None) -> None:
        self.error = error
        """Why the run was lost."""


class RunSession:
    def __init__(self, workflow: Definition[..., Any], job: Job, claim: Row) -> None:
        self.workflow = workflow
        self.job = job
        self.claim = claim
        self.steps: dict[str, Row] = {row["name"]: row for row in claim["steps"]}
        self._accept(claim)

    @classmethod
    async def open(cls, workflow: Definition[..., Any], job: Job) -> Self | None:
        """Returns None if the server has ended the delivery, because there is nothing to do."""

        async def call(*command: str | bytes | int) -> Any:
            return json.loads(await job._client.call(*command, retry_for=math.inf))

        claim = await call("WORKFLOW.CLAIM", job._delivery_id, *workflow._settings_arguments())
        if claim["status"] != "claimed":
            return None
        while (count := len(claim["steps"])) < claim["stepCount"]:
            page = await call("WORKFLOW.STEPS", workflow.name, job.id, "FROM", count)
            if not page:
                raise ServerError(f"Run {job.id} has changed while its steps were being read")
            claim["steps"] += page
        return cls(workflow, job, claim)

    def now(self) -> int:
        """Returns the server's time, so that this machine's clock does not matter."""
        return int(self._server_ms + (time.monotonic() - self._received_at) * 1000)

    def row(self, name: str) -> Row:
        return self.steps.get(name, {})

    def has_ended(self, name: str) -> bool:
        return self.row(name).get("state") in ("done", "failed")

    def key_of(self, step: str) -> str:
        """Identifies a step in its namespace, in the same way as the TypeScript library."""
        generation, round = self.claim["generation"], self.row(step).get("round", 0)
        repetition = [f"{generation}.{round}"] if generation or round else []
        parts = [self.workflow.name, self.job.id, step, *repetition]
        return fit_into_id("/".join(map(encode_part, parts)))

    async def save(self, **changes: Any) -> None:
        """Raises DeliveryEnded, or ServerError if the changes are invalid or not permitted."""
        try:
            reply = await self._send(changes)
        except ServerError as error:
            if error.code in ("INVALID", "NOPERM"):
                raise
            # The run is lost, or the server has failed. A later delivery shows which.
            raise DeliveryEnded(error) from None
        self._accept(reply)
        for change in changes.get("steps", ()):
            self._record(change)
        self.steps.update((row["name"], row) for row in reply["ended"])
        if reply["isSettled"]:
            raise DeliveryEnded

    async def transact(self, function: Callable[[Attempt], Awaitable[Row]]) -> None:
        """Stores the change that the function returns in the function's own transaction."""

        async def with_change(attempt: Attempt) -> Row:
            change = await function(attempt)
            await attempt.call(*self._command({"steps": [change]}))
            return change

        self._record(await run_transaction(self.job._client, with_change))
        self._revision += 1

    async def _send(self, changes: Row) -> Row:
        # Sending it again is safe: if it was applied, the second request has an old revision.
        reply: Row = json.loads(
            await self.job._client.call(*self._command(changes), retry_for=math.inf)
        )
        return reply

    def _command(self, changes: Row) -> tuple[str, bytes, int, str]:
        text = to_json({**changes, "isUndoing": self.stop is not None})
        return "WORKFLOW.SAVE", self.job._delivery_id, self._revision, text

    def _accept(self, reply: Row) -> None:
        self.stop: Row | None = reply.get("stop")
        """Set once the run has failed or was cancelled. Its steps must then be undone."""
        self._revision: int = reply["revision"]
        self._server_ms: int = reply["now"]
        self._received_at = time.monotonic()

    def _record(self, change: Row) -> None:
        before = self.row(change["name"])
        self.steps[change["name"]] = {**before, "hasUndo": False, **change}


def encode_part(text: str) -> str:
    """Is the same as encodeURIComponent() in JavaScript."""
    return quote(text, safe="!*'()")


def fit_into_id(text: str) -> str:
    """Shortens a long text with its hash. The server measures ids in UTF-16 code units."""
    units = text.encode("utf-16-le")
    if len(units) <= 2 * _ID_LENGTH_MAX:
        return text
    kept = units[: 2 * (_ID_LENGTH_MAX - _HASH_LENGTH - 1)].decode("utf-16-le", errors="replace")
    return f"{kept}#{hashlib.sha256(text.encode()).hexdigest()[:_HASH_LENGTH]}"
