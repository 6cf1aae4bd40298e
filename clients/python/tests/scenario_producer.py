"""Answers the requests of test/libraries/stage.ts, with blocking or with asyncio calls."""

import asyncio
import json
import sys
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import scenario_plain
from cronosdb import AsyncTransaction, JobError, Retry, Transaction
from scenario_plain import app, ship
from scenario_settings import say

USES_ASYNCIO = sys.argv[1] == "asyncio"


def buy(tx: Transaction, order: str, item: str) -> None:
    tx.bucket("orders").insert_one({"_id": order, "item": item})
    tx.add(ship.s(order).set(id=order))
    if scenario_plain.increment(tx, f"stock:{item}", -1) < 0:
        raise ValueError("Sold out")


async def abuy(tx: AsyncTransaction, order: str, item: str) -> None:
    _, _, left = await asyncio.gather(
        tx.bucket("orders").insert_one({"_id": order, "item": item}),
        tx.add(ship.s(order).set(id=order)),
        tx.keys.incrby(f"stock:{item}", -1),
    )
    if left < 0:
        raise ValueError("Sold out")


async def call(target: object, method: str, *args: object, **kwargs: object) -> Any:
    if USES_ASYNCIO:
        return await getattr(target, f"a{method}")(*args, **kwargs)
    return await asyncio.to_thread(getattr(target, method), *args, **kwargs)


def call_options(given: dict[str, Any]) -> dict[str, Any]:
    return {
        "countdown": given["in"] / 1000 if "in" in given else None,
        "priority": given.get("priority"),
        "tags": given.get("meta"),
        "retry": Retry(**given["retry"]) if "retry" in given else None,
        "replace": given.get("replace"),
    }


async def perform(action: str, name: str, id: str, **request: Any) -> Any:
    if action == "buy":
        return await call(app, "transact", abuy if USES_ASYNCIO else buy, id, name)
    data: Any = request.get("data")
    options = request.get("options", {})
    definition = getattr(scenario_plain, name)
    handle = definition.handle(id)
    match action:
        case "send":
            signature = definition.s(data) if name == "echo" else definition.s(**data or {})
            return (await call(signature.set(id=id, **call_options(options)), "delay")).id
        case "result":
            return await call(handle, "get")
        case "progress" if USES_ASYNCIO:
            return await anext(handle.aprogress())
        case "progress":
            return await asyncio.to_thread(next, handle.progress())
        case "cancel":
            return await call(handle, "cancel")
        case "signal":
            return await call(handle, "signal", options["signal"], data)
        case "retry":
            return await call(handle, "retry", force=options.get("force", False))
        case "schedule":
            return (await call(app, "schedule", id, "@every 1s", definition.s(**data))).name
    raise ValueError(f"Unknown action {action}")


async def answer(number: int, request: dict[str, Any]) -> None:
    try:
        say(json.dumps({"number": number, "value": await perform(**request)}))
    except Exception as error:
        state = f"{error.state}: " if isinstance(error, JobError) else ""
        say(json.dumps({"number": number, "error": f"{state}{error}"}))


async def main() -> None:
    asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor(100))
    async with asyncio.TaskGroup() as answers:
        while line := await asyncio.to_thread(sys.stdin.readline):
            answers.create_task(answer(*json.loads(line)))


asyncio.run(main())
