"""The tasks of bench/python.ts on CronosDB."""

import os

from cronosdb import App

app = App(os.environ["BENCH_URL"])


@app.task
def plain(text: str) -> None:
    pass


@app.task
def with_result(text: str) -> int:
    return len(text)
