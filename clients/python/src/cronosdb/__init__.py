"""Jobs, schedules, transactions and durable workflows on CronosDB. Start with `App`."""

from ._app import App
from ._calls import Call
from ._context import Job, Step, current_job, current_step
from ._definitions import AsyncTask, Task, Workflow
from ._documents import AsyncBucket, Bucket
from ._errors import (
    ConflictError,
    CronosError,
    JobError,
    OutcomeUnknownError,
    PermanentError,
    RetryLater,
    ServerError,
    StepError,
    UnavailableError,
)
from ._flow import AsyncFlow, Flow
from ._handles import Handle, RunHandle
from ._retry import Retry
from ._schedules import Schedule
from ._transaction import AsyncTransaction, Transaction
from ._worker import Worker

__all__ = [
    "App",
    "AsyncBucket",
    "AsyncFlow",
    "AsyncTask",
    "AsyncTransaction",
    "Bucket",
    "Call",
    "ConflictError",
    "CronosError",
    "Flow",
    "Handle",
    "Job",
    "JobError",
    "OutcomeUnknownError",
    "PermanentError",
    "Retry",
    "RetryLater",
    "RunHandle",
    "Schedule",
    "ServerError",
    "Step",
    "StepError",
    "Task",
    "Transaction",
    "UnavailableError",
    "Worker",
    "Workflow",
    "current_job",
    "current_step",
]
