"""The tasks and workflows of test/libraries/program.ts, as coroutine functions."""

import asyncio
from typing import Any

from cronosdb import (
    AsyncFlow,
    AsyncTransaction,
    PermanentError,
    StepError,
    Task,
    current_job,
    current_step,
)
from scenario_settings import RETRY, create_app, is_closed, say

app = create_app()


async def pass_gate(gate: str) -> None:
    try:
        while is_closed(gate):  # noqa: ASYNC110
            await asyncio.sleep(0.01)
    except asyncio.CancelledError:
        say(f"{gate} aborted")
        raise


async def increment(tx: AsyncTransaction, key: str, by: int) -> Any:
    return await tx.keys.incrby(key, by)


@app.task
async def echo(data: Any, /) -> Any:
    return data


@app.task
async def add(x: int, y: int) -> int:
    return x + y


@app.task
async def describe() -> dict[str, object]:
    job = current_job()
    return {"id": job.id, "attempt": job.attempt, "tags": job.tags}


@app.task
async def hold() -> int:
    job = current_job()
    say(f"{job.id} attempt {job.attempt}")
    await pass_gate(job.id)
    return job.attempt


leased = app.task(name="leased")(hold.function)
serial = app.task(name="serial", concurrency=1)(hold.function)


@app.task
async def report() -> str:
    await current_job().aprogress({"percent": 50})
    await pass_gate(current_job().id)
    return "ready"


@app.task(retry=RETRY)
async def flaky(failures: int) -> int:
    attempt = current_job().attempt
    if attempt <= failures:
        raise ValueError(f"Attempt {attempt} has failed")
    return attempt


@app.task(dead_letter_topic="refused")
async def refuse() -> None:
    raise PermanentError("The card has expired")


@app.task
async def refused() -> str:
    return current_job().tags["cronos.attempts"]


@app.task
async def pay(amount: int) -> None:
    job = current_job()

    async def book(tx: AsyncTransaction) -> None:
        await tx.ack(await increment(tx, f"paid:{job.id}", amount))
        say(f"{job.id} attempt {job.attempt}")
        await pass_gate(job.id)

    await app.atransact(book)


@app.task
async def ship(order: str) -> object:
    document = await app.atransact(lambda tx: tx.bucket("orders").find_one({"_id": order}))
    return document and document["item"]


@app.workflow
async def double(flow: AsyncFlow, n: int) -> int:
    return await flow.step("double", lambda: 2 * n)


@app.workflow
async def order(flow: AsyncFlow, amount: int) -> dict[str, object]:
    async def label() -> str:
        say(f"{flow.id} label {current_step().key}")
        await pass_gate(flow.id)
        return current_step().key

    charged = await flow.transact("charge", lambda tx: increment(tx, flow.id, amount))
    key = await flow.step("label", label)
    await flow.sleep("pause", 0.02)
    approver = await flow.wait_for("approve")
    doubled = await flow.call("child", double.s(amount))
    total = await flow.call("sum", add.s(doubled, 1))
    return {"charged": charged, "key": key, "approver": approver, "sum": total}


@app.workflow
async def saga(flow: AsyncFlow) -> str:
    async def send_parcel() -> str:
        say(f"{flow.id} ship {current_step().attempt}")
        if is_closed(flow.id):
            raise ValueError("No address")
        return "shipped"

    await flow.transact(
        "reserve",
        lambda tx: increment(tx, flow.id, 1),
        undo=lambda tx, _: increment(tx, flow.id, -1),
    )
    await flow.step(
        "charge", lambda: current_step().key, undo=lambda key: say(f"{flow.id} refund {key}")
    )
    await flow.wait_for("go")
    return await flow.step("ship", send_parcel, retry=RETRY)


@app.workflow
async def careful(flow: AsyncFlow) -> None:
    async def send_parcel() -> None:
        if is_closed(flow.id):
            raise PermanentError("No address")

    try:
        await flow.step("ship", send_parcel)
    except StepError:
        await flow.step("refund", lambda: None)
        raise


@app.workflow
async def fanout(flow: AsyncFlow, name: str, inputs: list[dict[str, Any]]) -> list[int]:
    task: Task[..., int] = globals()[name]
    return await flow.group("part", [task.s(**data) for data in inputs])


@app.workflow
async def cart(flow: AsyncFlow, items: list[object]) -> list[object]:
    signal, item = await flow.select("next", "add", "checkout")
    if signal == "add":
        flow.restart([*items, item])
    return items


@app.workflow
async def impatient(flow: AsyncFlow) -> str:
    try:
        await flow.wait_for("answer", timeout=0.02)
    except TimeoutError:
        return "late"
    return "answered"
