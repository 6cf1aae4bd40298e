"""Only mypy reads this file. It reports an ignore comment whose line has stopped being an error."""

from typing import assert_type

from cronosdb import App, AsyncFlow, Flow, Handle, Retry, RunHandle, Transaction

app = App()


@app.task
def add(x: int, y: int) -> int:
    return x + y


@app.task(retry=Retry(attempts=3))
async def fetch(url: str) -> str:
    return url


@app.workflow(version=1)
def plain(flow: Flow, amount: int) -> list[str]:
    assert_type(flow.step("a", lambda: amount, undo=lambda n: n + 1), int)
    assert_type(flow.transact("b", lambda tx: tx.bucket("b").count()), int)
    assert_type(flow.call("c", add.s(1, 2)), int)
    assert_type(flow.call("d", asynchronous.s()), float)
    flow.sleep("e", "soon")  # type: ignore[arg-type]
    return flow.group("f", [fetch.s("url")])


@app.workflow
async def asynchronous(flow: AsyncFlow) -> float:
    assert_type(await flow.step("a", lambda: fetch("url")), str)
    return await flow.step("b", lambda: 1.5)


def add_job(tx: Transaction, x: int) -> Handle[int]:
    return tx.add(add.s(x, 2).set(countdown=1))


async def calls() -> None:
    assert_type(add(1, 2), int)
    assert_type(add.delay(1, 2).get(timeout=1), int)
    assert_type(add.apply_async((1, 2), priority=1), Handle[int])
    assert_type(await (await fetch.adelay("url")).aget(), str)
    assert_type(plain.s(1).set(id="a").delay(), RunHandle[list[str]])
    assert_type(app.transact(add_job, 1), Handle[int])
    add.delay(1, "2")  # type: ignore[arg-type]
    add.s(1, 2).set(count_down=1)  # type: ignore[call-arg]
    app.transact(add_job)  # type: ignore[call-arg]
