"""The `tx` that the function of a transaction gets."""

import functools
from typing import Any, TypeVar

import redis
from redis.commands.core import AsyncDataAccessCommands, DataAccessCommands

from ._blocking import blocking_twin, run_blocking
from ._calls import Call, check_call
from ._commit import Attempt, operation
from ._context import current_job
from ._documents import AsyncBucket, Bucket
from ._handles import WORKFLOW_TOPIC_PREFIX, Handle, RunHandle
from ._values import to_json

H = TypeVar("H", bound=Handle[Any])


@functools.cache
def _reply_parser() -> Any:
    """Returns a client that never connects. It only knows how redis-py converts RESP2 replies."""
    has_resp3 = int(redis.__version__.split(".")[0]) >= 5
    return redis.Redis(protocol=2) if has_resp3 else redis.Redis()


class _BaseKeys:
    def __init__(self, attempt: Attempt) -> None:
        self._attempt = attempt
        # Only the type checker needs this member of redis-py's mixins.
        self._event_dispatcher: Any = None

    def get_encoder(self) -> Any:
        return _reply_parser().get_encoder()

    async def _execute(self, *command: Any, **options: Any) -> Any:
        reply = await self._attempt.call(*command)
        # These options are for the transport and the client-side cache.
        for name in ("keys", "NEVER_DECODE", "EMPTY_RESPONSE"):
            options.pop(name, None)
        convert = _reply_parser().response_callbacks.get(command[0])
        return reply if convert is None else convert(reply, **options)


class Keys(_BaseKeys, DataAccessCommands):
    def execute_command(self, *command: Any, **options: Any) -> Any:
        return run_blocking(self._execute(*command, **options))


class AsyncKeys(_BaseKeys, AsyncDataAccessCommands):
    @operation
    async def execute_command(self, *command: Any, **options: Any) -> Any:
        return await self._execute(*command, **options)


class _BaseTransaction:
    def __init__(self, attempt: Attempt) -> None:
        self._attempt = attempt


class AsyncTransaction(_BaseTransaction):
    """Everything that is done through it takes effect together, or not at all."""

    @property
    def keys(self) -> AsyncKeys:
        """The commands of redis-py for strings, hashes, lists, sets and streams."""
        return AsyncKeys(self._attempt)

    def bucket(self, name: str) -> AsyncBucket:
        return AsyncBucket(self._attempt, name)

    @operation
    async def add(self, call: Call[H]) -> H:
        """Adds a job, or starts a run, when the transaction commits."""
        check_call(call)
        handle, command = call._prepare()
        await self._attempt.call(*command)
        return handle

    @operation
    async def cancel(self, handle: Handle[Any]) -> None:
        await self._attempt.call(*handle._cancel_command())

    @operation
    async def signal(
        self, run: RunHandle[Any], name: str, data: object = None, *, id: str | None = None
    ) -> None:
        await self._attempt.call(*run._signal_command(name, data, id))

    @operation
    async def ack(self, result: object = None) -> None:
        """Completes the current job with this transaction, whose writes then happen exactly once.

        The commit fails if the worker has lost the job. The task's return value is ignored.
        """
        job = current_job()
        if job.topic.startswith(WORKFLOW_TOPIC_PREFIX):
            raise RuntimeError("A workflow cannot call tx.ack(): use flow.transact() instead")
        options = () if result is None else ("RESULT", to_json(result, "The result"))
        await self._attempt.call("EVENT.ACK", job._delivery_id, *options)
        self._attempt.acknowledged = job
        job._is_settled = True


class Transaction(_BaseTransaction):
    """Everything that is done through it takes effect together, or not at all."""

    @property
    def keys(self) -> Keys:
        """The commands of redis-py for strings, hashes, lists, sets and streams."""
        return Keys(self._attempt)

    def bucket(self, name: str) -> Bucket:
        return Bucket(self._attempt, name)

    add = blocking_twin(AsyncTransaction.add)
    cancel = blocking_twin(AsyncTransaction.cancel)
    signal = blocking_twin(AsyncTransaction.signal)
    ack = blocking_twin(AsyncTransaction.ack)
