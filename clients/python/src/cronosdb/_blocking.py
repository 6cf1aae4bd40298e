"""Gives each operation a blocking and an asyncio form from one implementation.

Operations are written as coroutines. In blocking mode they use blocking sockets and time.sleep(),
so they never suspend, and run_blocking() completes them in the calling thread without an event
loop.
"""

import asyncio
import functools
import inspect
import time
from collections.abc import Callable, Coroutine
from contextvars import ContextVar
from typing import Any, Concatenate, ParamSpec, TypeVar, cast

P = ParamSpec("P")
R = TypeVar("R")

is_blocking = ContextVar("cronosdb.is_blocking", default=False)


def run_blocking(coroutine: Coroutine[Any, Any, R]) -> R:
    token = is_blocking.set(True)
    try:
        coroutine.send(None)
    except StopIteration as end:
        return cast(R, end.value)
    else:
        coroutine.close()
        raise RuntimeError("A blocking call has tried to wait for an event loop")
    finally:
        is_blocking.reset(token)


def blocking(method: Callable[P, Coroutine[Any, Any, R]]) -> Callable[P, R]:
    """Returns the blocking form of a method of the same class."""

    @functools.wraps(method)
    def call(*args: P.args, **kwargs: P.kwargs) -> R:
        return run_blocking(method(*args, **kwargs))

    return call


def blocking_twin(
    method: Callable[Concatenate[Any, P], Coroutine[Any, Any, R]],
) -> Callable[Concatenate[Any, P], R]:
    """Like blocking(), for the method of an asyncio class that has the same base class."""
    return blocking(method)


async def invoke(function: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Any:
    """Calls the application's code, which chooses its own mode for the calls that it makes."""
    was_blocking = is_blocking.get()
    token = is_blocking.set(False)
    try:
        result = function(*args, **kwargs)
    finally:
        is_blocking.reset(token)
    if not inspect.isawaitable(result):
        return result
    if not was_blocking:
        return await result
    if inspect.iscoroutine(result):
        result.close()
    raise TypeError(f"{function!r} is asynchronous, but was called from blocking code")


async def sleep(seconds: float) -> None:
    if is_blocking.get():
        time.sleep(seconds)  # noqa: ASYNC251
    else:
        await asyncio.sleep(seconds)
