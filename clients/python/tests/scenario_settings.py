"""What test/libraries/stage.ts passes to the programs of the scenarios."""

import json
import os
from pathlib import Path

from cronosdb import App, Retry

_settings = json.loads(os.environ["SCENARIO"])

RETRY = Retry(attempts=3, backoff=0.01)


def create_app() -> App:
    if "caFile" not in _settings:
        return App(f"redis://{_settings['resp']}", retry_for=120)
    url = f"rediss://:{_settings['password']}@{_settings['resp']}"
    return App(
        url, namespace=_settings["namespace"], retry_for=120, ssl_ca_certs=_settings["caFile"]
    )


def is_closed(gate: str) -> bool:
    return os.access(Path(_settings["gates"], gate), os.F_OK)


def say(line: str) -> None:
    """Writes the line with one system call, so that threads do not mix their output."""
    os.write(1, f"{line}\n".encode())
