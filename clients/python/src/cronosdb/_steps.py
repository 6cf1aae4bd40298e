"""Takes one step of a run forward: calls its function, starts its children, or waits."""

import logging
from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from typing import Any, Literal

from ._blocking import invoke, is_blocking
from ._calls import Call, check_call
from ._commit import Attempt
from ._context import Step, running_step
from ._errors import PermanentError, RetryLater, describe, is_outage
from ._retry import STEP_ATTEMPTS_DEFAULT, backoff_ms
from ._run_session import Row, RunSession, encode_part, fit_into_id
from ._transaction import AsyncTransaction, Transaction
from ._values import from_workflow_json, to_workflow_json, without_none

log = logging.getLogger("cronosdb")

_OUTAGE_PAUSE_MS = 1000
_STARTS_PER_REQUEST = 100
_START_CHARACTERS_PER_REQUEST = 512 * 1024


@dataclass(frozen=True)
class FunctionStep:
    name: str
    kind: Literal["step", "transact", "undo"]
    function: Callable[..., Any]
    is_transaction: bool
    policy: dict[str, Any]
    undo: Callable[..., Any] | None = None
    undoes: str | None = None

    def change(self, state: str, **fields: Any) -> Row:
        marks = without_none(hasUndo=self.undo and True, undoes=self.undoes)
        return {"name": self.name, "kind": self.kind, "state": state, **marks, **fields}

    def undo_step(self, row: Row) -> "FunctionStep":
        def undo(*tx: object) -> Any:
            if self.undo is None:
                raise PermanentError("The code does not reach it: guard new steps by flow.version")
            return self.undo(*tx, from_workflow_json(row.get("result")))

        suffix = f"undo {row['round'] + 1}" if row.get("round") else "undo"
        name = fit_into_id(f"{self.name} ({suffix})")
        return replace(self, name=name, kind="undo", function=undo, undo=None, undoes=self.name)


def has_begun_with_undo(row: Row) -> bool:
    return row.get("state") == "running" and row.get("hasUndo") is True


def stored_error(error: BaseException) -> Row:
    summary, stack = describe(error, 1000)
    return without_none(error=summary[:500], stack=stack or None)


class StepRunner:
    """Each method returns when its steps have ended or the run must stop, or suspends the run."""

    def __init__(self, session: RunSession, namespace: str) -> None:
        self._session = session
        # The keys must not change if the namespace is moved between two attempts.
        first = session.claim.get("firstNamespace", namespace)
        self._key_prefix = "" if first == "global" else f"{encode_part(first)}:"

    async def run_function(self, step: FunctionStep) -> None:
        session = self._session
        stop, row = session.stop, session.row(step.name)
        if row.get("state") == "waiting" and row["until"] > session.now():
            await session.save(wait={"at": row["until"]})
        elif step.undo and not step.is_transaction and not has_begun_with_undo(row):
            # A cancellation now waits for the step, and a crash does not hide its effect.
            await session.save(steps=[step.change("running")])
            if session.stop is not None:
                await session.save(steps=[replace(step, undo=None).change("running")])
        if stop is None and session.stop is not None:
            return
        key = fit_into_id(self._key_prefix + session.key_of(step.name))
        number = row.get("failures", 0) + 1
        token = running_step.set(Step(step.name, key, number))
        try:
            await (self._transact if step.is_transaction else self._call)(step, number)
        finally:
            running_step.reset(token)

    async def wait(self, name: str, delay_ms: int | None, signals: list[str] | None) -> None:
        until = None if delay_ms is None else self._session.now() + delay_ms
        kind = "sleep" if signals is None else "signal"
        # A wait that has begun keeps its first end.
        change = without_none(name=name, kind=kind, state="waiting", until=until, signals=signals)
        await self._session.save(steps=[change], waits=[name], wait={})
        await self._wait_for([name], waits=[name])

    async def run_children(self, calls: Mapping[str, Call[Any]]) -> None:
        session = self._session
        starts: list[Row] = []
        characters = 0
        for name, call in calls.items():
            if session.row(name).get("state", "running") != "running":
                continue
            characters += len(call._payload)
            if len(starts) == _STARTS_PER_REQUEST or characters > _START_CHARACTERS_PER_REQUEST:
                await session.save(steps=starts)
                starts, characters = [], len(call._payload)
                if session.stop is not None:
                    return
            start = call._start_request(session.key_of(name))
            starts.append({"name": name, "kind": kind_of(call), "state": "waiting", "start": start})
        await session.save(steps=starts, waits=[], wait={})
        await self._wait_for(list(calls), waits=[])

    async def _wait_for(self, names: list[str], waits: list[str]) -> None:
        session = self._session
        while session.stop is None and not all(map(session.has_ended, names)):
            await session.save(waits=waits, wait={})

    async def _call(self, step: FunctionStep, number: int) -> None:
        try:
            change = _done(step, await invoke(step.function))
        except Exception as error:
            await self._fail(step, number, error)
        else:
            await self._session.save(steps=[change])

    async def _transact(self, step: FunctionStep, number: int) -> None:
        session = self._session
        transaction = Transaction if is_blocking.get() else AsyncTransaction

        async def function(attempt: Attempt) -> Row:
            return _done(step, await invoke(step.function, transaction(attempt)))

        try:
            await session.transact(function)
        except Exception as error:
            # This ends the delivery if the transaction has committed after all, or the run is lost.
            await session.save()
            if session.stop is None or step.kind == "undo":
                await self._fail(step, number, error, is_postponed=is_outage(error))

    async def _fail(
        self, step: FunctionStep, number: int, error: Exception, *, is_postponed: bool = False
    ) -> None:
        session, failure = self._session, stored_error(error)
        if not isinstance(error, RetryLater):
            label = f'Step "{step.name}" of run {session.workflow.name}/{session.job.id}'
            log.warning("%s failed in attempt %d", label, number, exc_info=error)
        is_last = number >= step.policy.get("attempts", STEP_ATTEMPTS_DEFAULT)
        if is_postponed:
            delay_ms = _OUTAGE_PAUSE_MS
        elif is_last or isinstance(error, PermanentError):
            return await session.save(steps=[step.change("failed", failure=failure)])
        elif isinstance(error, RetryLater):
            delay_ms = error.delay_ms
        else:
            delay_ms = backoff_ms(step.policy, number)
        at = session.now() + delay_ms
        change = step.change("waiting", failure=failure, until=at, isPostponed=is_postponed)
        return await session.save(steps=[change], wait={"at": at})


def kind_of(call: Call[Any]) -> str:
    check_call(call)
    return "child" if call._definition.is_workflow else "job"


def _done(step: FunctionStep, result: object) -> Row:
    if result is None or step.kind == "undo":
        return step.change("done")
    try:
        text = to_workflow_json(result, f'The result of step "{step.name}"')
    except (TypeError, ValueError) as error:
        # Another attempt would repeat the work, and fail in the same way.
        raise PermanentError(str(error)) from None
    return step.change("done", result=text)
