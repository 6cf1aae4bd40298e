"""The `flow` that the function of a workflow gets."""

from collections.abc import Awaitable, Callable, Coroutine, Iterable
from datetime import datetime
from typing import Any, Literal, NoReturn, TypeVar, cast, overload

from ._blocking import blocking_twin, run_blocking
from ._calls import Call
from ._execution import Execution
from ._handles import Handle
from ._retry import Retry, policy_of
from ._run_session import Row
from ._steps import FunctionStep, kind_of
from ._transaction import AsyncTransaction, Transaction
from ._values import Duration, from_workflow_json, to_ms, to_unix_ms

R = TypeVar("R")


class _BaseFlow:
    def __init__(self, execution: Execution) -> None:
        self.id = execution.session.job.id
        """The id of the run."""
        self.version: int = execution.session.claim["version"]
        """The version of the workflow with which the run began."""
        self._execution = execution

    def restart(self, /, *args: Any, **kwargs: Any) -> NoReturn:
        """Calls the function again with these arguments and an empty history.

        The run keeps its id and its unread signals. Its earlier steps can no longer be undone.
        """
        call = self._execution.session.workflow.s(*args, **kwargs)
        self._execution.end({"restart": {"input": call._payload}})

    async def _function(
        self,
        kind: Literal["step", "transact"],
        name: str,
        function: Callable[..., Any],
        retry: Retry | None,
        undo: Callable[..., Any] | None,
    ) -> Any:
        execution = self._execution
        if not callable(function):
            execution.end(TypeError(f'Step "{name}" needs a function: got {function!r:.80}'))
        policy = policy_of(execution.session.workflow._options.get("retry"), retry)
        step = FunctionStep(name, kind, function, kind == "transact", policy, undo)
        [row] = await execution.request(
            {name: kind}, lambda: execution.runner.run_function(step), step
        )
        return from_workflow_json(row.get("result"))

    async def _wait(
        self, name: str, end: Duration | datetime | None, signals: list[str] | None = None
    ) -> Row:
        execution = self._execution

        async def advance() -> None:
            delay_ms = None
            if isinstance(end, datetime):
                delay_ms = max(0, to_unix_ms("The end of a wait", end) - execution.session.now())
            elif end is not None:
                delay_ms = to_ms("The length of a wait", end)
            await execution.runner.wait(name, delay_ms, signals)

        [row] = await execution.request({name: "sleep" if signals is None else "signal"}, advance)
        if signals is not None and "signal" not in row:
            raise TimeoutError(f'Step "{name}" has received no signal in time')
        return row

    async def _children(self, calls: dict[str, Call[Any]]) -> list[Any]:
        execution = self._execution
        kinds = {name: kind_of(call) for name, call in calls.items()}
        rows = await execution.request(kinds, lambda: execution.runner.run_children(calls))
        return [from_workflow_json(row.get("result")) for row in rows]


class AsyncFlow(_BaseFlow):
    """Await one call at a time. Each step needs a name that is unique in its run."""

    @overload
    async def step(
        self,
        name: str,
        function: Callable[[], Coroutine[Any, Any, R]],
        *,
        retry: Retry | None = None,
        undo: Callable[[R], object] | None = None,
    ) -> R: ...
    @overload
    async def step(
        self,
        name: str,
        function: Callable[[], R],
        *,
        retry: Retry | None = None,
        undo: Callable[[R], object] | None = None,
    ) -> R: ...
    async def step(
        self,
        name: str,
        function: Callable[[], Any],
        *,
        retry: Retry | None = None,
        undo: Callable[[Any], object] | None = None,
    ) -> Any:
        """Calls the function at least once, and stores its result as JSON."""
        return await self._function("step", name, function, retry, undo)

    async def transact(
        self,
        name: str,
        function: Callable[[AsyncTransaction], Awaitable[R]],
        *,
        retry: Retry | None = None,
        undo: Callable[[AsyncTransaction, R], Awaitable[object]] | None = None,
    ) -> R:
        """Runs a transaction that also stores the step, so that its writes happen exactly once."""
        return cast(R, await self._function("transact", name, function, retry, undo))

    async def sleep(self, name: str, until: Duration | datetime) -> None:
        """Waits for a duration or until a time. Meanwhile the run occupies no worker."""
        await self._wait(name, until)

    async def wait_for(
        self, signal: str, *, timeout: Duration | datetime | None = None, name: str | None = None
    ) -> Any:
        """Returns the data of the oldest unread signal with this name, or raises TimeoutError."""
        row = await self._wait(name or signal, timeout, [signal])
        return from_workflow_json(row.get("result"))

    async def select(
        self, name: str, *signals: str, timeout: Duration | datetime | None = None
    ) -> tuple[str, Any]:
        """Returns the name and data of the oldest of these signals, or raises TimeoutError."""
        if not signals:
            self._execution.end(TypeError(f'flow.select("{name}") needs the names of signals'))
        row = await self._wait(name, timeout, list(signals))
        return row["signal"], from_workflow_json(row.get("result"))

    async def call(self, name: str, call: Call[Handle[R]]) -> R:
        """Adds a job or starts a child run, and returns its result."""
        return cast(R, (await self._children({name: call}))[0])

    async def group(self, name: str, calls: Iterable[Call[Handle[R]]]) -> list[R]:
        """Runs jobs or children in parallel, as the steps `name/0`, `name/1` and so on.

        Waits for all of them. Returns their results, or raises the error of the first failed one.
        """
        return await self._children({f"{name}/{at}": call for at, call in enumerate(calls)})


class Flow(_BaseFlow):
    """Each step needs a name that is unique in its run."""

    def step(
        self,
        name: str,
        function: Callable[[], R],
        *,
        retry: Retry | None = None,
        undo: Callable[[R], object] | None = None,
    ) -> R:
        """Calls the function at least once, and stores its result as JSON."""
        return cast(R, run_blocking(self._function("step", name, function, retry, undo)))

    def transact(
        self,
        name: str,
        function: Callable[[Transaction], R],
        *,
        retry: Retry | None = None,
        undo: Callable[[Transaction, R], object] | None = None,
    ) -> R:
        """Runs a transaction that also stores the step, so that its writes happen exactly once."""
        return cast(R, run_blocking(self._function("transact", name, function, retry, undo)))

    sleep = blocking_twin(AsyncFlow.sleep)
    wait_for = blocking_twin(AsyncFlow.wait_for)
    select = blocking_twin(AsyncFlow.select)
    call = blocking_twin(AsyncFlow.call)
    group = blocking_twin(AsyncFlow.group)
