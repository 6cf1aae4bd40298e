"""The entry point: a server's address, and the tasks and workflows that use it."""

import inspect
import os
from collections.abc import Awaitable, Callable, Coroutine
from typing import Any, Concatenate, ParamSpec, Protocol, TypeVar, Unpack, cast, overload

from ._blocking import blocking, invoke, run_blocking
from ._calls import Call
from ._client import Client
from ._commit import run_transaction
from ._definitions import AsyncTask, Definition, Task, TaskOptions, Workflow, WorkflowOptions
from ._flow import AsyncFlow, Flow
from ._schedules import Schedule, ScheduleOptions, set_command
from ._transaction import AsyncTransaction, Transaction
from ._values import Duration, to_ms

P = ParamSpec("P")
R = TypeVar("R")


class _TaskDecorator(Protocol):
    @overload
    def __call__(self, function: Callable[P, Coroutine[Any, Any, R]], /) -> AsyncTask[P, R]: ...
    @overload
    def __call__(self, function: Callable[P, R], /) -> Task[P, R]: ...


class _WorkflowDecorator(Protocol):
    @overload
    def __call__(
        self, function: Callable[Concatenate[AsyncFlow, P], Awaitable[R]], /
    ) -> Workflow[P, R]: ...
    @overload
    def __call__(self, function: Callable[Concatenate[Flow, P], R], /) -> Workflow[P, R]: ...


class App:
    """Connects on first use. Threads, event loops and forked processes can share it.

    `url` is a URL of redis-py, with `rediss://` for TLS. It defaults to $CRONOS_RESP_URL, or else
    to this machine. Calls wait up to `retry_for` for a server that is unreachable or busy.
    Other options, such as `password` and `ssl_ca_certs`, are passed to redis-py's connections.

    Each method that reads or writes has an asyncio form, whose name begins with "a".
    """

    def __init__(
        self,
        url: str | None = None,
        *,
        namespace: str | None = None,
        retry_for: Duration = 30,
        **connection_options: Any,
    ) -> None:
        url = url or os.environ.get("CRONOS_RESP_URL") or "redis://localhost:5484"
        seconds = to_ms("retry_for", retry_for) / 1000
        self._client = Client(url, namespace, seconds, connection_options)
        self._definitions: dict[str, Definition[..., Any]] = {}

    @overload
    def task(self, function: Callable[P, Coroutine[Any, Any, R]], /) -> AsyncTask[P, R]: ...
    @overload
    def task(self, function: Callable[P, R], /) -> Task[P, R]: ...
    @overload
    def task(self, /, **options: Unpack[TaskOptions]) -> _TaskDecorator: ...
    def task(
        self, function: Callable[..., Any] | None = None, /, **options: Unpack[TaskOptions]
    ) -> Any:
        """Makes a function a task: `@app.task`, or `@app.task(retry=Retry(attempts=3))`."""

        def define(function: Callable[..., Any]) -> Definition[..., Any]:
            kind = AsyncTask if inspect.iscoroutinefunction(function) else Task
            return self._register(kind(self._client, function, options))

        return define if function is None else define(function)

    @overload
    def workflow(
        self, function: Callable[Concatenate[AsyncFlow, P], Awaitable[R]], /
    ) -> Workflow[P, R]: ...
    @overload
    def workflow(self, function: Callable[Concatenate[Flow, P], R], /) -> Workflow[P, R]: ...
    @overload
    def workflow(self, /, **options: Unpack[WorkflowOptions]) -> _WorkflowDecorator: ...
    def workflow(
        self, function: Callable[..., Any] | None = None, /, **options: Unpack[WorkflowOptions]
    ) -> Any:
        """Makes a function a workflow. Its first parameter is a Flow, or an AsyncFlow."""

        def define(function: Callable[..., Any]) -> Definition[..., Any]:
            return self._register(Workflow(self._client, function, options))

        return define if function is None else define(function)

    def transact(
        self, function: Callable[Concatenate[Transaction, P], R], /, *args: P.args, **kw: P.kwargs
    ) -> R:
        """Calls `function(tx, *args, **kw)` as one transaction, and returns its result.

        The function runs again after a conflict or a lost connection, but its writes through `tx`
        are applied only once. If it raises an exception, nothing is written.
        """
        transaction = run_transaction(
            self._client, lambda attempt: invoke(function, Transaction(attempt), *args, **kw)
        )
        return cast(R, run_blocking(transaction))

    async def atransact(
        self,
        function: Callable[Concatenate[AsyncTransaction, P], Awaitable[R]],
        /,
        *args: P.args,
        **kw: P.kwargs,
    ) -> R:
        """Is the same as transact(), for a coroutine function."""
        return await run_transaction(
            self._client, lambda attempt: function(AsyncTransaction(attempt), *args, **kw)
        )

    async def aschedule(
        self, name: str, cron: str, call: Call[Any], **options: Unpack[ScheduleOptions]
    ) -> Schedule:
        """Sends the call whenever `cron` matches. Replaces the task's schedule with this name."""
        reply = await self._client.call(*set_command(name, cron, call, options))
        return Schedule(self._client, reply)

    async def aschedules(self) -> list[Schedule]:
        """Returns the schedules of the namespace."""
        return [Schedule(self._client, each) for each in await self._client.call("SCHEDULE.LIST")]

    async def aclose(self) -> None:
        """Closes the idle connections of this form, blocking or asyncio. The app stays usable."""
        await self._client.close()

    schedule = blocking(aschedule)
    schedules = blocking(aschedules)
    close = blocking(aclose)

    def _register(self, definition: Definition[..., Any]) -> Definition[..., Any]:
        if other := self._definitions.get(definition.topic):
            owner = other.function.__module__
            raise ValueError(f"{owner} has already defined {other.name!r}: pass another name")
        self._definitions[definition.topic] = definition
        return definition
