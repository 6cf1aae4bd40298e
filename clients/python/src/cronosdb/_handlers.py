"""Executes one delivery, in a thread or on the event loop, and returns the answer to send."""

import json
import logging
from collections.abc import Callable
from typing import Any

from ._blocking import invoke
from ._connection import Command
from ._context import Job, running_job
from ._definitions import Definition
from ._errors import PermanentError, RetryLater, describe
from ._execution import Execution
from ._flow import AsyncFlow, Flow
from ._run_session import DeliveryEnded, RunSession
from ._values import to_limited_json

log = logging.getLogger("cronosdb")


async def execute(
    definition: Definition[..., Any], job: Job, namespace: str, is_stopping: Callable[[], bool]
) -> Command | None:
    """Returns None if the delivery needs no answer. Not even SystemExit ends the worker."""
    running_job.set(job)
    try:
        if not definition.is_workflow:
            return await _call_task(definition, job)
        if session := await RunSession.open(definition, job):
            execution = Execution(session, namespace, is_stopping)
            await execution.run((AsyncFlow if definition.is_async else Flow)(execution))
    except DeliveryEnded as ended:
        return None if ended.error is None else failure_answer(job, ended.error)
    except BaseException as error:
        return failure_answer(job, error)
    return None


async def _call_task(task: Definition[..., Any], job: Job) -> Command:
    try:
        payload = json.loads(job.payload)
    except ValueError as error:
        raise PermanentError(f"The payload is not JSON: {error}") from None
    bound = task._arguments(payload)
    result = await invoke(task.function, *bound.args, **bound.kwargs)
    if result is None or job._is_settled:
        return "EVENT.ACK", job._delivery_id
    try:
        return "EVENT.ACK", job._delivery_id, "RESULT", to_limited_json(result, "The result")
    except (TypeError, ValueError) as error:
        # Another attempt would repeat the work, and fail in the same way.
        raise PermanentError(str(error)) from None


def failure_answer(job: Job, error: BaseException) -> Command:
    summary, stack = describe(error, 4000)
    if job.cancelled.is_set() or isinstance(error, RetryLater):
        log.info("Job %s/%s has stopped: %s", job.topic, job.id, summary)
    else:
        log.error("Job %s/%s failed in attempt %d", job.topic, job.id, job.attempt, exc_info=error)
    answer: Command = ("EVENT.NACK", job._delivery_id, summary, "STACK", stack)
    if isinstance(error, RetryLater):
        return *answer, "DELAY", error.delay_ms
    return (*answer, "FINAL") if isinstance(error, PermanentError) else answer
