"""A call of a task or workflow that has not been sent yet, like a signature in Celery."""

from __future__ import annotations

import itertools
import secrets
from collections.abc import Mapping
from datetime import datetime
from typing import TYPE_CHECKING, Any, Generic, Literal, TypedDict, TypeVar, Unpack, cast

from ._blocking import blocking
from ._connection import Command
from ._handles import Handle
from ._retry import Retry, policy_of
from ._values import Duration, check_type, to_json, to_ms, to_unix_ms, without_none

if TYPE_CHECKING:
    from ._definitions import Definition

H_co = TypeVar("H_co", bound=Handle[Any], covariant=True)


class CallOptions(TypedDict, total=False):
    id: str
    """Sending a known id again adds nothing. Default: a random id."""
    countdown: Duration
    eta: datetime
    priority: int
    """-9 to 9; higher runs first."""
    tags: Mapping[str, str]
    retry: Retry
    """Only for tasks: overrides fields of the task's policy."""
    replace: Literal[True, "unless-running"]
    """Only for tasks: replaces the job that has this id."""


def check_options(what: str, given: Mapping[str, object], allowed: Mapping[str, object]) -> None:
    """A TypedDict is checked only by type checkers, and a misspelled option must not be ignored."""
    for name in given.keys() - allowed.keys():
        raise TypeError(f"{name!r} is not an option of {what}: expected {', '.join(allowed)}")


def check_call(call: object) -> None:
    check_type("call", call, Call, "the result of s(), as in task.s(1, 2)")


class Call(Generic[H_co]):
    """Send it with `delay()`, add it in a transaction, schedule it, or make it a step."""

    def __init__(self, definition: Definition[..., H_co], payload: str, options: CallOptions):
        self._definition = definition
        self._payload = payload
        self._options = options

    def __repr__(self) -> str:
        return f"<Call {self._definition.name} {self._payload[:80]}>"

    def set(self, **options: Unpack[CallOptions]) -> Call[H_co]:
        """Returns a copy with these options."""
        check_options("a call", options, CallOptions.__annotations__)
        merged = cast(CallOptions, without_none(**{**self._options, **options}))
        check_type("id", merged.get("id", ""), str | int, "a string")
        check_type("tags", merged.get("tags", {}), Mapping, "a dict of strings")
        if "countdown" in merged and "eta" in merged:
            raise ValueError("A call can have a countdown or an eta, but not both")
        if self._definition.is_workflow:
            self._refuse("a workflow's run", merged, "retry", "replace")
        return Call(self._definition, self._payload, merged)

    async def adelay(self) -> H_co:
        """Adds the job or starts the run. Returns when it is on disk."""
        handle, command = self._prepare()
        client = self._definition._client
        # The server ignores a repeated id, unless the job replaces the one that has it.
        await (client.call_once if self._options.get("replace") else client.call)(*command)
        return handle

    delay = blocking(adelay)

    async def aapply_async(self, **options: Unpack[CallOptions]) -> H_co:
        """Is the same as `set(**options).delay()`."""
        return await self.set(**options).adelay()

    apply_async = blocking(aapply_async)

    def _prepare(self) -> tuple[H_co, Command]:
        """Chooses the id. Returns the handle, and the command that stores the call."""
        definition, replace = self._definition, self._options.get("replace")
        if replace and "id" not in self._options:
            raise ValueError("replace needs the id of the job to replace")
        id = self._options["id"] if "id" in self._options else secrets.token_hex(12)
        fields = self._fields()
        due = ("AT", fields["at"]) if "at" in fields else ("IN", fields.get("in", 0))
        rest: Command = ("PRIORITY", fields["priority"]) if "priority" in fields else ()
        if replace:
            rest += ("REPLACE",) if replace is True else ("REPLACE", replace)
        if "meta" in fields:
            rest += ("META", *itertools.chain.from_iterable(fields["meta"].items()))
        if definition.is_workflow:
            head = ("WORKFLOW.START", definition.name, id, self._payload, *due)
            return definition.handle(id), (*head, *definition._settings_arguments(), *rest)
        head = ("EVENT.PUBLISH", definition.name, id, *due, self._payload)
        return definition.handle(id), (*head, *rest)

    def _fields(self) -> dict[str, Any]:
        """Returns the due time, priority and tags, with their names in the protocol."""
        options = self._options
        tags = dict(options.get("tags", {}))
        if policy := policy_of(self._definition._job_retry, options.get("retry")):
            tags["cronos.retry"] = to_json(policy)
        fields = without_none(priority=options.get("priority"), meta=tags or None)
        if "eta" in options:
            fields["at"] = to_unix_ms("eta", options["eta"])
        if "countdown" in options:
            fields["in"] = to_ms("countdown", options["countdown"])
        return fields

    def _start_request(self, default_id: str) -> dict[str, Any]:
        """Returns the form in which a workflow's step starts the call."""
        self._refuse("a step", self._options, "replace")
        definition, id = self._definition, self._options.get("id", default_id)
        request = {"topic": definition.topic, "id": id, "input": self._payload, **self._fields()}
        if definition.is_workflow:
            return request | definition._settings
        return request | {"hasOwnId": id != default_id}

    @staticmethod
    def _refuse(use: str, options: CallOptions, *names: str) -> None:
        for name in options.keys() & names:
            raise ValueError(f"The option {name!r} does not apply to {use}")
