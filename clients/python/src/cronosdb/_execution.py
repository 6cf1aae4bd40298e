"""One call of a workflow's function, which lasts for one delivery.

The function makes one request at a time: a step, or a group of children. A replay therefore takes
the same path without any control over threads or the event loop. When the function cannot go on,
the request raises Unwind, and so does every later one. What happens next is decided by the state
of the execution, so it does not matter whether the function lets that exception through.
"""

import asyncio
import logging
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import replace
from functools import partial
from typing import NoReturn

from ._blocking import invoke, sleep
from ._errors import PermanentError, ServerError, StepError
from ._run_session import DeliveryEnded, Row, RunSession, fit_into_id
from ._steps import FunctionStep, StepRunner, has_begun_with_undo, stored_error
from ._values import from_workflow_json, to_workflow_json, without_none

log = logging.getLogger("cronosdb")


class Unwind(BaseException):
    """Leaves the workflow's function. Like CancelledError, it passes `except Exception`."""


class _CompensatedError(Exception):
    pass


class Execution:
    def __init__(self, session: RunSession, namespace: str, is_stopping: Callable[[], bool]):
        self.session = session
        self.runner = StepRunner(session, namespace)
        self._is_stopping = is_stopping
        # The number of the request in which the function has asked for each step.
        self._requested: dict[str, int] = {}
        self._requests = 0
        self._undoable: dict[str, FunctionStep] = {}
        self._is_busy = False
        self._is_over = False
        self._ended: DeliveryEnded | None = None
        # The error that fails the run, or else the changes that end it.
        self._outcome: BaseException | Row | None = None

    async def run(self, flow: object) -> NoReturn:
        """Ends by raising DeliveryEnded."""
        session = self.session
        await self._call_function(flow)
        if self._ended is not None:
            raise self._ended
        if session.stop is None and isinstance(self._outcome, dict):
            try:
                self._check_not_compensated()
                await session.save(**self._outcome)
            except (ServerError, _CompensatedError) as error:
                self._outcome = error
        if session.stop is None and isinstance(self._outcome, BaseException):
            await self._fail(self._outcome)
        if session.stop is not None:
            await self._undo()
        raise DeliveryEnded(ServerError(f"The server has not ended run {session.job.id}"))

    async def request(
        self,
        kinds: Mapping[str, str],
        advance: Callable[[], Awaitable[None]],
        step: FunctionStep | None = None,
    ) -> list[Row]:
        """Returns the rows of these steps once all are done. Raises StepError if one has failed."""
        session = self.session
        if self._is_busy:
            advice = "await one at a time, or use flow.group(), and request none inside a step"
            self.end(RuntimeError(f"A step was requested while another is running: {advice}"))
        if self._is_over:
            raise Unwind
        self._is_busy = True
        try:
            self._register(kinds, step)
            if session.stop is None and not all(map(session.has_ended, kinds)):
                if any(name not in session.steps for name in kinds):
                    self._check_not_compensated()
                await self._advance(advance)
        except DeliveryEnded as ended:
            self._ended = ended
            self.end(None)
        except Exception as mistake:
            # Fail the run, or a handler for failed steps would hide the mistake.
            self.end(mistake)
        finally:
            self._is_busy = False
        return self._rows(kinds)

    def end(self, outcome: BaseException | Row | None) -> NoReturn:
        self._conclude(outcome)
        raise Unwind

    def _conclude(self, outcome: BaseException | Row | None) -> None:
        if not self._is_over:
            self._is_over, self._outcome = True, outcome

    async def _call_function(self, flow: object) -> None:
        workflow = self.session.workflow
        try:
            bound = workflow._arguments(from_workflow_json(self.session.claim.get("input")))
            value = await invoke(workflow.function, flow, *bound.args, **bound.kwargs)
            field = f"The result of workflow {workflow.name}"
            result = None if value is None else to_workflow_json(value, field)
            self._conclude({"end": without_none(result=result)})
        except BaseException as error:
            self._conclude(error)
            if isinstance(error, asyncio.CancelledError) and self.session.job.cancelled.is_set():
                raise
        # A function that has requested steps concurrently may have left one running.
        while self._is_busy:
            await sleep(0.01)

    def _register(self, kinds: Mapping[str, str], step: FunctionStep | None) -> None:
        self._requests += 1
        for name, kind in kinds.items():
            if not isinstance(name, str) or not name or fit_into_id(name) != name:
                raise ValueError(f"The name of a step must have 1 to 128 characters: got {name!r}")
            if name in self._requested:
                raise ValueError(f'Step name "{name}" is used twice: in a loop, add the index')
            if (stored := self.session.row(name).get("kind", kind)) != kind:
                raise ValueError(f'Step "{name}" was a {stored} and is now a {kind}: rename it')
            self._requested[name] = self._requests
        if step is not None and step.undo is not None:
            self._undoable[step.name] = step

    async def _advance(self, advance: Callable[[], Awaitable[None]]) -> None:
        """Lets a step begin, unless the run is lost or the worker hands it over."""
        session = self.session
        stop = session.stop
        if session.job.cancelled.is_set():
            raise DeliveryEnded(ServerError(f"Run {session.job.id} was taken from this worker"))
        if self._is_stopping():
            await session.save(wait={"at": session.now()})
        if stop is not None or session.stop is None:
            await advance()

    def _rows(self, names: Mapping[str, str]) -> list[Row]:
        rows = []
        for name in names:
            row = self.session.row(name)
            if self.session.has_ended(name):
                rows.append(row)
            elif "undoneResult" in row and self.session.stop is not None:
                # A retry has not repeated this step yet. Later steps may still need their undo.
                rows.append({"state": "done", "result": row["undoneResult"]})
            else:
                self.end(None)
        for row in rows:
            if row["state"] == "failed":
                failure = row.get("failure", {})
                raise StepError(row["name"], failure.get("error", ""), failure.get("stack"))
        return rows

    def _check_not_compensated(self) -> None:
        """Refuses a retry whose corrected code skips a step that may have reversed others."""
        step = self.session.claim.get("mustReach")
        if step is not None and step not in self._requested:
            raise _CompensatedError(f'The code now skips step "{step}": retry the run with force')

    async def _fail(self, error: BaseException) -> None:
        session = self.session
        log.error("Run %s of %s failed", session.job.id, session.workflow.name, exc_info=error)
        chain = (error, error.__cause__ or error.__context__)
        thrown = next((each.step for each in chain if isinstance(each, StepError)), None)
        # A retry repeats the failed steps of the last request, and of the request whose error has
        # ended the run. The function has handled the others, and must take the same path again.
        fatal = {self._requests, self._requested.get(thrown or "")}
        rows = [(session.row(name), request) for name, request in self._requested.items()]
        repeated = {
            row["name"]: n for row, n in rows if row.get("state") == "failed" and n in fatal
        }
        effects = [
            (row, n) for row, n in rows if row.get("kind", "sleep") not in ("sleep", "signal")
        ]
        done = [row["name"] for row, _ in effects if row["state"] == "done"]
        # Steps in an `except` or `finally` block may have reversed earlier steps.
        first = min(repeated.values(), default=self._requests)
        needs_force = isinstance(error, _CompensatedError) or any(n > first for _, n in effects)
        failure = stored_error(error) | without_none(
            retrySteps=list(repeated),
            needsForce=needs_force,
            lastStep=done[-1] if done and thrown is None else None,
        )
        await session.save(failure=failure)

    async def _undo(self) -> None:
        """Runs the undo functions as steps, the newest first, and then ends the run."""
        session = self.session
        problems: list[str] = []
        skips_undo = (session.stop or {}).get("skipsUndo")
        for name in [] if skips_undo else self._steps_to_undo():
            step = self._undoable.get(name) or FunctionStep(name, "step", _unreachable, False, {})
            if has_begun_with_undo(session.row(name)):
                # The undo needs the result of the interrupted step, so it runs once more.
                if name in self._undoable:
                    await self.runner.run_function(replace(step, policy={"attempts": 1}))
                if session.row(name)["state"] != "done":
                    problems.append(f'Step "{name}" was interrupted, and not undone')
                    continue
            undo = step.undo_step(session.row(name))
            if not session.has_ended(undo.name):
                await self._advance(partial(self.runner.run_function, undo))
            if session.row(undo.name).get("state") != "done":
                error = session.row(undo.name).get("failure", {}).get("error")
                problems.append(f'Step "{name}" was not undone: {error}')
        if problems:
            log.error("Run %s of %s: %s", session.job.id, session.workflow.name, problems)
        await session.save(end=without_none(undoError=". ".join(problems)[:500] or None))

    def _steps_to_undo(self) -> list[str]:
        rows = [
            row
            for row in self.session.steps.values()
            if (row["state"] == "done" or has_begun_with_undo(row))
            and (row.get("hasUndo") or row["name"] in self._undoable)
            and not (row.get("isUndone") or row.get("isCopy"))
        ]
        # The steps that this delivery has ended have no sequence yet, and are the newest.
        rows.sort(key=lambda row: row.get("sequence", float("inf")))
        return [row["name"] for row in reversed(rows)]


def _unreachable() -> None:
    raise PermanentError("The code does not reach the step")
