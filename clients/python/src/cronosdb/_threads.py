"""The threads of plain handlers.

ThreadPoolExecutor does not fit: it joins its threads at exit, so one handler that hangs would keep
a stopped worker alive.
"""

import asyncio
import contextlib
import contextvars
import queue
import threading
from collections.abc import Callable
from typing import Any, TypeVar

R = TypeVar("R")


class Threads:
    """Starts a thread whenever none is idle. Use it only from the event loop."""

    def __init__(self) -> None:
        self._work: queue.SimpleQueue[Callable[[], None] | None] = queue.SimpleQueue()
        self._started = 0
        self._idle = 0

    def run(self, function: Callable[[], R]) -> asyncio.Future[R]:
        """The function must not raise."""
        loop = asyncio.get_running_loop()
        future: asyncio.Future[R] = loop.create_future()
        context = contextvars.copy_context()

        def work() -> None:
            result = context.run(function)
            # The loop is closed if the worker has stopped without waiting for this handler.
            with contextlib.suppress(RuntimeError):
                loop.call_soon_threadsafe(self._finish, future, result)

        if self._idle > 0:
            self._idle -= 1
        else:
            name = f"cronosdb-{self._started + 1}"
            threading.Thread(target=self._serve, name=name, daemon=True).start()
            self._started += 1
        self._work.put(work)
        return future

    def close(self) -> None:
        for _ in range(self._started):
            self._work.put(None)

    def _serve(self) -> None:
        while work := self._work.get():
            work()

    def _finish(self, future: asyncio.Future[Any], result: object) -> None:
        self._idle += 1
        if not future.done():
            future.set_result(result)
