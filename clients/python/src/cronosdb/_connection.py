"""One connection of redis-py, blocking or asyncio, that never reconnects.

redis-py's clients reconnect and resend by themselves. That would repeat writes, and run the rest of
a transaction outside of it, so this package uses only their connections.
"""

import contextlib
import re
import ssl
from collections.abc import Iterable
from typing import Any, TypeAlias

import redis

from ._errors import ConflictError, CronosError, ServerError, UnavailableError

Command: TypeAlias = tuple[str | bytes | int, ...]

# redis-py removes these prefixes from the message. Which of them it knows depends on its version.
_CODES_BY_CLASS = {
    "AuthenticationError": "NOAUTH",
    "NoPermissionError": "NOPERM",
    "OutOfMemoryError": "OOM",
    "TryAgainError": "TRYAGAIN",
}
# It also removes ERR, so an arbitrary first word in capitals is not a code.
_CODE = re.compile(
    r"(BUSY|INVALID|MISCONF|NOT_COMMITTED|OOM|TRYAGAIN"
    r"|(?:DUPLICATE|NOSUCH|WRONG)[A-Z]*|[A-Z]+(?:EXISTS|REMOVED)) "
)


class Connection:
    def __init__(self, raw: Any, *, is_async: bool) -> None:
        self._raw = raw
        self._is_async = is_async
        self._awaits_reply = False
        self.is_open = False
        self.is_in_transaction = False

    @property
    def is_reusable(self) -> bool:
        """A cancellation or a signal can interrupt the use of a connection at any point."""
        return self.is_open and not self._awaits_reply and not self.is_in_transaction

    async def open(self, namespace: str | None) -> None:
        await self._perform(self._raw.connect)
        self.is_open = True
        if namespace is not None:
            try:
                await self.call("NAMESPACE", "USE", namespace)
            except ServerError:
                await self.close()
                raise

    async def close(self) -> None:
        self.is_open = False
        with contextlib.suppress(Exception):
            closing = self._raw.disconnect()
            if self._is_async:
                await closing

    async def call(self, *command: str | bytes | int) -> Any:
        packed = self.pack(command)
        if self._awaits_reply:
            await self.close()
        self._awaits_reply = True
        await self.send(packed)
        try:
            reply = await self.receive()
        except ServerError:
            self._awaits_reply = False
            raise
        self._awaits_reply = False
        return reply

    def pack(self, command: Command) -> Iterable[bytes]:
        try:
            return self._raw.pack_command(*command)  # type: ignore[no-any-return]
        except redis.DataError as error:
            raise TypeError(f"Invalid argument of {command[0]!r}: {error}") from None

    async def send(self, packed: Iterable[bytes]) -> None:
        # An asyncio connection may have been closed by a concurrent read that has not returned yet.
        if not self.is_open or (self._is_async and not self._raw.is_connected):
            raise UnavailableError("The connection to the server was lost")
        await self._perform(self._raw.send_packed_command, packed, False)

    async def receive(self) -> Any:
        return await self._perform(self._raw.read_response)

    async def _perform(self, operation: Any, *args: object) -> Any:
        try:
            result = operation(*args)
            return await result if self._is_async else result
        except BaseException as error:
            # After anything but an error reply, it is unknown what the socket still holds.
            if not (self.is_open and isinstance(error, redis.ResponseError)):
                await self.close()
            if isinstance(error, redis.RedisError | OSError):
                raise _translate(error) from error
            raise


def _translate(error: Exception) -> CronosError:
    message = str(error)
    if isinstance(error, redis.ResponseError | redis.AuthenticationError):
        prefix = _CODE.match(message)
        code = _CODES_BY_CLASS.get(type(error).__name__, prefix[1] if prefix else "ERR")
        return (ConflictError if code == "NOT_COMMITTED" else ServerError)(message, code)
    if isinstance(error.__context__, ssl.SSLCertVerificationError):
        return CronosError(f"The server's certificate was rejected: {error.__context__}")
    return UnavailableError(message)
