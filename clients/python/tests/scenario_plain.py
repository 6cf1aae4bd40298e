"""The tasks and workflows of test/libraries/program.ts, as plain functions."""

from typing import Any

from cronosdb import Flow, PermanentError, StepError, Task, Transaction, current_job, current_step
from scenario_settings import RETRY, create_app, is_closed, say

app = create_app()


def pass_gate(gate: str) -> None:
    while is_closed(gate):
        if current_job().cancelled.wait(0.01):
            say(f"{gate} aborted")
            raise RuntimeError("Aborted")


def increment(tx: Transaction, key: str, by: int) -> Any:
    return tx.keys.incrby(key, by)


@app.task
def echo(data: Any, /) -> Any:
    return data


@app.task
def add(x: int, y: int) -> int:
    return x + y


@app.task
def describe() -> dict[str, object]:
    job = current_job()
    return {"id": job.id, "attempt": job.attempt, "tags": job.tags}


@app.task
def hold() -> int:
    job = current_job()
    say(f"{job.id} attempt {job.attempt}")
    pass_gate(job.id)
    return job.attempt


leased = app.task(name="leased")(hold.function)
serial = app.task(name="serial", concurrency=1)(hold.function)


@app.task
def report() -> str:
    current_job().progress({"percent": 50})
    pass_gate(current_job().id)
    return "ready"


@app.task(retry=RETRY)
def flaky(failures: int) -> int:
    attempt = current_job().attempt
    if attempt <= failures:
        raise ValueError(f"Attempt {attempt} has failed")
    return attempt


@app.task(dead_letter_topic="refused")
def refuse() -> None:
    raise PermanentError("The card has expired")


@app.task
def refused() -> str:
    return current_job().tags["cronos.attempts"]


@app.task
def pay(amount: int) -> None:
    job = current_job()

    def book(tx: Transaction) -> None:
        tx.ack(increment(tx, f"paid:{job.id}", amount))
        say(f"{job.id} attempt {job.attempt}")
        pass_gate(job.id)

    app.transact(book)


@app.task
def ship(order: str) -> object:
    document = app.transact(lambda tx: tx.bucket("orders").find_one({"_id": order}))
    return document and document["item"]


@app.workflow
def double(flow: Flow, n: int) -> int:
    return flow.step("double", lambda: 2 * n)


@app.workflow
def order(flow: Flow, amount: int) -> dict[str, object]:
    def label() -> str:
        say(f"{flow.id} label {current_step().key}")
        pass_gate(flow.id)
        return current_step().key

    charged = flow.transact("charge", lambda tx: increment(tx, flow.id, amount))
    key = flow.step("label", label)
    flow.sleep("pause", 0.02)
    approver = flow.wait_for("approve")
    doubled = flow.call("child", double.s(amount))
    total = flow.call("sum", add.s(doubled, 1))
    return {"charged": charged, "key": key, "approver": approver, "sum": total}


@app.workflow
def saga(flow: Flow) -> str:
    def send_parcel() -> str:
        say(f"{flow.id} ship {current_step().attempt}")
        if is_closed(flow.id):
            raise ValueError("No address")
        return "shipped"

    flow.transact(
        "reserve",
        lambda tx: increment(tx, flow.id, 1),
        undo=lambda tx, _: increment(tx, flow.id, -1),
    )
    flow.step("charge", lambda: current_step().key, undo=lambda key: say(f"{flow.id} refund {key}"))
    flow.wait_for("go")
    return flow.step("ship", send_parcel, retry=RETRY)


@app.workflow
def careful(flow: Flow) -> None:
    def send_parcel() -> None:
        if is_closed(flow.id):
            raise PermanentError("No address")

    try:
        flow.step("ship", send_parcel)
    except StepError:
        flow.step("refund", lambda: None)
        raise


@app.workflow
def fanout(flow: Flow, name: str, inputs: list[dict[str, Any]]) -> list[int]:
    task: Task[..., int] = globals()[name]
    return flow.group("part", [task.s(**data) for data in inputs])


@app.workflow
def cart(flow: Flow, items: list[object]) -> list[object]:
    signal, item = flow.select("next", "add", "checkout")
    if signal == "add":
        flow.restart([*items, item])
    return items


@app.workflow
def impatient(flow: Flow) -> str:
    try:
        flow.wait_for("answer", timeout=0.02)
    except TimeoutError:
        return "late"
    return "answered"
