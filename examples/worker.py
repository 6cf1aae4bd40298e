"""A CronosDB worker for Python. Copy this file into your project; it needs redis-py.

    from worker import work

    work("redis://localhost:5484", "mail", lambda job: print(job.id, job.payload))

A job is acknowledged when the handler returns, and retried when it raises an exception. A thread
extends the job's lease meanwhile, so a handler may run longer than the topic's ackTimeoutMs.
A worker handles one job at a time: start several processes for more.
"""

import logging
import signal
import threading
import time
from dataclasses import dataclass, field

import redis

log = logging.getLogger("cronosdb")

UNREACHABLE = (redis.ConnectionError, redis.TimeoutError)
BLOCK_MS = 1000  # An idle worker notices a stop after this time.
RETRY_SECONDS = 0.5
ANSWER_TRIES = 120


@dataclass
class Job:
    id: str
    payload: bytes
    meta: dict
    attempt: int
    # Set when the job was cancelled or lost its lease. To stop early, raise an exception: a
    # handler that returns acknowledges the job.
    lost: threading.Event = field(default_factory=threading.Event)


def work(url, topic, handler, group="workers", stop=None):
    """Handles jobs until `stop`, a threading.Event, is set; by default until SIGTERM or Ctrl-C.

    The current job is finished first.
    """
    if stop is None:
        stop = threading.Event()
        for number in (signal.SIGTERM, signal.SIGINT):
            signal.signal(number, lambda *_: stop.set())
    client = redis.Redis.from_url(url, socket_timeout=10)
    while not stop.is_set():
        try:
            taken = client.execute_command("EVENT.TAKE", topic, "GROUP", group, "BLOCK", BLOCK_MS)
        except redis.AuthenticationError:
            raise  # It is a ConnectionError, but trying again does not help.
        except UNREACHABLE as error:
            log.warning("Cannot take jobs of %s: %s", topic, error)
            time.sleep(RETRY_SECONDS)
            continue
        for delivery, attempt, event in taken or []:
            _handle(client, delivery, _job(event, attempt), handler)


def _job(event, attempt):
    event = _as_dict(event)
    meta = {name.decode(): value.decode() for name, value in _as_dict(event[b"meta"]).items()}
    return Job(event[b"id"].decode(), event[b"payload"], meta, attempt)


def _as_dict(reply):
    """RESP2 sends a map as alternating names and values."""
    return dict(zip(reply[::2], reply[1::2])) if isinstance(reply, list) else reply


def _handle(client, delivery, job, handler):
    done = threading.Event()
    keeper = threading.Thread(target=_keep_lease, args=(client, delivery, job, done), daemon=True)
    keeper.start()
    try:
        handler(job)
        answer = ("EVENT.ACK", delivery)
    except Exception as error:
        log.exception("Job %s failed in attempt %d", job.id, job.attempt)
        text = f"{type(error).__name__}: {error}".encode(errors="replace")
        answer = ("EVENT.NACK", delivery, text)
    finally:
        done.set()
        keeper.join()
    _answer(client, job, answer)


def _keep_lease(client, delivery, job, done):
    """Extends the lease three times per lease time, so that one late request does no harm."""
    pause = 0
    while not done.wait(pause):
        try:
            lease_ms = client.execute_command("EVENT.EXTEND", delivery)
        except redis.RedisError as error:
            log.warning("Cannot extend the lease of job %s: %s", job.id, error)
            pause = RETRY_SECONDS
            continue
        if lease_ms == 0:
            job.lost.set()
            return
        pause = lease_ms / 3000


def _answer(client, job, answer):
    """A delivery id stays valid over a restart of the server, so the answer is sent again."""
    for _ in range(ANSWER_TRIES):
        try:
            client.execute_command(*answer)
            return
        except redis.RedisError as error:
            log.warning("Cannot store the result of job %s: %s", job.id, error)
            time.sleep(RETRY_SECONDS)
    log.error("The result of job %s was not stored, so the job will run again", job.id)
