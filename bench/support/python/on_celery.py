"""The tasks of bench/python.ts on Celery."""

import os

from celery import Celery

url = os.environ["BENCH_URL"]
app = Celery(broker=url, backend=url)
# With these two settings a job survives the crash of its worker, as it does in CronosDB.
app.conf.task_acks_late = True
app.conf.task_reject_on_worker_lost = True
app.conf.worker_disable_rate_limits = True
app.conf.worker_enable_remote_control = False


@app.task(ignore_result=True)
def plain(text: str) -> None:
    pass


@app.task
def with_result(text: str) -> int:
    return len(text)
