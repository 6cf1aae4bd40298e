"""Handles the jobs of producer.ts."""

import json
import os
import time

import redis

client = redis.Redis("127.0.0.1", int(os.environ.get("RESP_PORT", 5484)), socket_timeout=10)
command = client.execute_command


class PermanentError(Exception):
    """A failure that a retry cannot fix."""


def count_words(data, progress):
    pages = data["pages"]
    if not pages:
        raise PermanentError("The document has no pages")
    words = 0
    for number, page in enumerate(pages, start=1):
        words += len(page.split())
        progress({"page": number, "of": len(pages)})
    return {"words": words}


def handle(delivery, event):
    # RESP2 sends a map as alternating names and values.
    fields = dict(zip(event[::2], event[1::2])) if isinstance(event, list) else event

    def progress(value):
        command("EVENT.PROGRESS", delivery, json.dumps(value))

    try:
        result = json.dumps(count_words(json.loads(fields[b"payload"]), progress))
    except PermanentError as error:
        command("EVENT.NACK", delivery, str(error), "FINAL")
    except Exception as error:
        command("EVENT.NACK", delivery, repr(error))
    else:
        command("EVENT.ACK", delivery, "RESULT", result)


while True:
    try:
        taken = command("EVENT.TAKE", "count-words", "GROUP", "workers", "BLOCK", 5000)
        for delivery, _attempt, event in taken or []:
            handle(delivery, event)
    except (redis.ConnectionError, redis.TimeoutError):
        # A job that was not acknowledged is delivered again.
        time.sleep(1)
