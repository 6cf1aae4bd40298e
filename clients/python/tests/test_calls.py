"""Sending jobs and schedules. test/libraries/ has what every library must do."""

import asyncio
import os
import random
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from typing import Any

from cronosdb import App, OutcomeUnknownError, Retry, ServerError, UnavailableError
from cronosdb._values import from_workflow_json, to_workflow_json
from support import PATIENCE, URL, ServerTest, until


def add(x: int, y: int = 1) -> int:
    return x + y


class CallTest(ServerTest):
    def stored(self, topic: str, id: str) -> dict[bytes, Any]:
        reply = self.redis.execute_command("EVENT.GET", topic, id)
        return dict(zip(reply[::2], reply[1::2], strict=True)) if isinstance(reply, list) else reply

    def test_the_payload_has_the_arguments_by_name(self) -> None:
        task = self.app.task(add)

        @self.app.task
        def flexible(a: int, *, b: int = 0, **rest: int) -> None: ...

        for handle, payload in [
            (task.delay(2, 3), b'{"x":2,"y":3}'),
            (task.apply_async((2,), countdown=timedelta(hours=1)), b'{"x":2}'),
            (task.s(4).apply_async(countdown=1), b'{"x":4}'),
            (flexible.delay(1, b=2, self=3), b'{"a":1,"b":2,"self":3}'),
        ]:
            self.assertEqual(self.stored(handle.name, handle.id)[b"payload"], payload)
        self.assertEqual(task(2, 3), 5)

    def test_eta_is_the_due_time(self) -> None:
        handle = self.app.task(add).s(1).set(eta=datetime(2100, 1, 1, tzinfo=UTC)).delay()
        self.assertEqual(self.stored("add", handle.id)[b"at"], 4_102_444_800_000)
        self.assertEqual(handle.state(), "pending")
        with self.assertRaisesRegex(TimeoutError, "is still pending"):
            handle.get(timeout=0.01)

    def test_mistakes_are_refused_before_anything_is_stored(self) -> None:
        app: Any = self.app
        task = app.task(add)
        flow = app.workflow(name="flow")(lambda flow: None)
        cases: list[tuple[Callable[[], object], str]] = [
            (lambda: task.delay(), r"add\(\): missing a required argument: 'x'"),
            (lambda: task.delay({1}), "arguments of add.* cannot be stored as JSON"),
            (lambda: task.delay(float("nan")), "cannot be stored as JSON"),
            (lambda: task.s(1).set(count_down=1), "'count_down' is not an option"),
            (lambda: task.apply_async([1], countdown=-1), "countdown must be .* got -1"),
            (lambda: task.apply_async([1], eta=datetime(2100, 1, 1)), "time zone"),  # noqa: DTZ001
            (lambda: task.apply_async([1], countdown=1, eta=datetime.now(UTC)), "not both"),
            (lambda: task.apply_async([1], replace=True), "needs the id"),
            (lambda: task.apply_async([1], priority=10), "(?i)priority.*10"),
            (lambda: task.apply_async([1], tags={"a": None}), "Invalid argument"),
            (lambda: flow.s().set(retry=Retry()), "'retry' does not apply"),
            (lambda: app.task(add), "already defined 'add'"),
            (lambda: app.task(bind=True)(add), "'bind' is not an option of a task"),
            (lambda: app.task(lambda *args: None), "passed by name"),
            (lambda: app.task(name="b", cron="@daily")(add), "cron passes no arguments"),
            (lambda: app.schedule("a", "soon", task.s(1)), "soon"),
            (lambda: app.schedule("a", "@daily", task.s(1).set(id="x")), "'id' does not apply"),
            (lambda: app.schedule("a", "@daily", task), "call must be .* got <Task add>"),
            (lambda: app.transact(lambda tx: tx.add(task(1))), "call must be .* got 2"),
            (lambda: app.task("name"), "Expected a function.* got 'name'"),
            (lambda: app.task(name="c", retry=3)(add), "retry must be .* got 3"),
            (lambda: task.s(1).apply_async(retry=False), "retry must be .* got False"),
            (lambda: task.apply_async([1], tags="a"), "tags must be .* got 'a'"),
            (lambda: task.apply_async([1], id=[]), "id must be a string"),
            (lambda: Retry(attempts=0), "attempts must be"),
            (lambda: Retry(backoff=[]), "backoff must have"),
            (lambda: Retry(backoff=1e12), "backoff must be"),
        ]
        for mistake, message in cases:
            with self.subTest(message):
                self.assertRaisesRegex((TypeError, ValueError, ServerError), message, mistake)
        self.assertIsNone(self.redis.execute_command("EVENT.TAKE", "add", "GROUP", "workers"))

    def test_a_job_is_sent_again_after_a_lost_reply_but_a_replacement_is_not(self) -> None:
        relay = self.start_relay()
        task = self.create_app(relay.url).task(add)
        relay.lose_reply = b"EVENT.PUBLISH"
        handle = task.delay(1)
        self.assertEqual(len(self.redis.execute_command("EVENT.REPLAY", "add")), 1)
        relay.lose_reply = b"EVENT.PUBLISH"
        with self.assertRaises(OutcomeUnknownError):
            task.apply_async([2], id=handle.id, replace=True)

    def test_an_unreachable_server_is_an_error_after_retry_for(self) -> None:
        relay = self.start_relay()
        relay.is_silent = True
        with self.assertRaises(UnavailableError):
            self.create_app(relay.url, retry_for=0.1, socket_timeout=0.05).task(add).delay(1)

    def test_a_wrong_password_or_namespace_is_not_retried(self) -> None:
        for app, code in [
            (App(URL, retry_for=1e6, username="nobody", password="wrong"), "NOAUTH|WRONGPASS"),
            (App(URL, retry_for=1e6, namespace="missing"), "NOSUCHNAMESPACE"),
        ]:
            with self.assertRaises(ServerError) as caught:
                app.task(add).delay(1)
            self.assertRegex(caught.exception.code, code)

    def test_forked_processes_and_event_loops_get_their_own_connections(self) -> None:
        task = self.app.task(add)
        task.delay(0)
        if (child := os.fork()) == 0:
            try:
                for x in range(50):
                    task.apply_async([x], id=f"child-{x}")
            finally:
                os._exit(0)

        async def send(x: int) -> None:
            await task.adelay(x)
            await self.app.aclose()

        for x in range(50):
            self.assertIsNone(task.handle("unknown").state())
            asyncio.run(send(x))
        os.waitpid(child, 0)
        self.assertEqual(len(self.redis.execute_command("EVENT.REPLAY", "add", "COUNT", 999)), 101)

    def test_schedules(self) -> None:
        task = self.app.task(add)
        self.app.task(name="nightly", cron="0 3 * * *", timezone="Asia/Tokyo")(lambda: None)
        start = datetime(2100, 1, 1, tzinfo=UTC)
        schedule = self.app.schedule("sum", "@every 1h", task.s(41), start=start, overlap="skip")
        self.assertEqual(schedule.next_at, start)
        self.start_worker()
        self.assertEqual(task.handle(schedule.run()).get(PATIENCE), 42)
        schedule.pause()
        until(lambda: len(self.app.schedules()) == 2)
        found = [(each.topic, each.timezone, each.is_paused) for each in self.app.schedules()]
        self.assertEqual(sorted(found), [("add", "UTC", True), ("nightly", "Asia/Tokyo", False)])
        schedule.resume()
        self.assertFalse(any(each.is_paused for each in self.app.schedules()))
        schedule.delete()
        self.assertEqual([each.topic for each in self.app.schedules()], ["nightly"])

    def test_any_value_of_a_workflow_survives_even_if_it_looks_like_an_envelope(self) -> None:
        seed = int(os.environ["TEST_SEED"])
        chance = random.Random(seed)
        words = ["$cronos", "$type", "value", "typed", "Object", "bigint", "\ud800", "é"]

        def value(depth: int) -> object:
            kind = chance.randrange(4 if depth else 2)
            if kind < 2:
                return chance.choice([*words, None, 1.5, 2**70])
            parts = [value(depth - 1) for _ in range(chance.randrange(4))]
            return parts if kind == 2 else {chance.choice(words): part for part in parts}

        for _ in range(3000):
            given = value(3)
            self.assertEqual(from_workflow_json(to_workflow_json(given, "")), given, f"seed {seed}")
            # Another client may have stored text that only begins like an envelope.
            text = f'{{"$cronos":"typed","value":{to_workflow_json(given, "")}}}'
            from_workflow_json(text[: chance.choice([len(text), chance.randrange(len(text))])])

    def test_typed_values_of_typescript_arrive_as_json(self) -> None:
        text = (
            '{"$cronos":"typed","value":{"at":{"$type":"Date","value":"2100-01-01T00:00:00.000Z"},'
            '"n":{"$type":"bigint","value":"7"},"set":{"$type":"Set","value":[1]}}}'
        )
        expected = {"at": "2100-01-01T00:00:00.000Z", "n": 7, "set": [1]}
        self.assertEqual(from_workflow_json(text), expected)
