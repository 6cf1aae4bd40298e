"""The base class of the tests. test/libraries/python.test.ts starts their server."""

import contextlib
import logging
import os
import secrets
import socket
import threading
import time
import unittest
from collections.abc import Callable
from typing import Any, cast

import redis

from cronosdb import App, Worker

PORT = int(os.environ["TEST_RESP_PORT"])
URL = f"redis://127.0.0.1:{PORT}"
# This only ends a test that has failed.
PATIENCE = 120

logging.getLogger("cronosdb").addHandler(logging.NullHandler())


def until(condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + PATIENCE
    while not condition():
        assert time.monotonic() < deadline, "The condition is still false"
        time.sleep(0.005)


class ServerTest(unittest.TestCase):
    """Gives each test its own namespace."""

    def setUp(self) -> None:
        self.namespace = f"test{secrets.token_hex(6)}"
        self.redis = cast(Any, redis.Redis("127.0.0.1", PORT, single_connection_client=True))
        self.addCleanup(self.redis.connection_pool.disconnect)
        self.redis.execute_command("NAMESPACE", "CREATE", self.namespace)
        self.redis.execute_command("NAMESPACE", "USE", self.namespace)
        self.app = self.create_app(URL)

    def create_app(self, url: str, **options: Any) -> App:
        app = App(url, namespace=self.namespace, **options)
        self.addCleanup(app.close)
        return app

    def start_worker(self, app: App | None = None, **options: Any) -> Worker:
        worker = Worker(app or self.app, **options)
        self.worker_thread = threading.Thread(target=worker.run)
        self.worker_thread.start()
        self.addCleanup(self.worker_thread.join)
        self.addCleanup(worker.stop)
        self.addCleanup(worker.stop)
        return worker

    def gate(self) -> threading.Event:
        event = threading.Event()
        self.addCleanup(event.set)
        return event

    def start_relay(self) -> "Relay":
        relay = Relay()
        self.addCleanup(relay.close)
        return relay


class Relay:
    """A proxy that can lose one request, or the reply to it, together with its connection."""

    def __init__(self) -> None:
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.url = f"redis://127.0.0.1:{self._listener.getsockname()[1]}"
        self.lose_request: bytes | None = None
        self.lose_reply: bytes | None = None
        self.after_loss: Callable[[], None] = lambda: None
        self.is_silent = False
        threading.Thread(target=self._accept, daemon=True).start()

    def close(self) -> None:
        _shut_down(self._listener)

    def _accept(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                client = self._listener.accept()[0]
                server = socket.create_connection(("127.0.0.1", PORT))
                is_doomed = threading.Event()
                for pump in (self._pump_requests, self._pump_replies):
                    args = (client, server, is_doomed)
                    threading.Thread(target=pump, args=args, daemon=True).start()

    def _pump_requests(
        self, client: socket.socket, server: socket.socket, is_doomed: threading.Event
    ) -> None:
        with contextlib.suppress(OSError):
            while data := client.recv(1 << 16):
                if self.lose_request and self.lose_request in data:
                    self.lose_request = None
                    break
                if self.lose_reply and self.lose_reply in data:
                    self.lose_reply = None
                    is_doomed.set()
                server.sendall(data)
        _shut_down(client, server)

    def _pump_replies(
        self, client: socket.socket, server: socket.socket, is_doomed: threading.Event
    ) -> None:
        with contextlib.suppress(OSError):
            while data := server.recv(1 << 16):
                if is_doomed.is_set():
                    self.after_loss()
                    break
                if not self.is_silent:
                    client.sendall(data)
        _shut_down(client, server)


def _shut_down(*sockets: socket.socket) -> None:
    for each in sockets:
        with contextlib.suppress(OSError):
            each.shutdown(socket.SHUT_RDWR)
        each.close()
