"""What is particular to the replay in Python, and the paths of an undo."""

import asyncio
import contextlib
import json
from collections.abc import Callable
from typing import Any

from cronosdb import AsyncFlow, Flow, JobError, PermanentError, Retry, StepError, current_step
from support import PATIENCE, URL, ServerTest, until


def refuse(*_: object) -> None:
    raise PermanentError("Refused")


class WorkflowTest(ServerTest):
    def test_a_mistake_fails_the_run_even_if_the_function_catches_it(self) -> None:
        large = self.app.task(name="large")(lambda text: None)
        mistakes: dict[str, Callable[[Any], object]] = {
            "is used twice": lambda flow: [flow.step("a", int) for _ in range(2)],
            "1 to 128 characters": lambda flow: flow.step("a" * 129, int),
            "needs a function": lambda flow: flow.step("a", 5),
            "while another is running": lambda flow: flow.step("a", lambda: flow.step("b", int)),
            "must be seconds": lambda flow: flow.sleep("a", "soon"),
            "(?i)input": lambda flow: flow.call("a", large.s("x" * 5_000_000)),
            "(?i)priority": lambda flow: flow.call("a", careless.s("").set(priority=10)),
        }

        @self.app.workflow
        def careless(flow: Flow, message: str) -> None:
            with contextlib.suppress(BaseException):
                mistakes[message](flow)

        self.start_worker()
        for message in mistakes:
            self.assertRaisesRegex(JobError, message, careless.delay(message).get, PATIENCE)

    def test_each_failed_attempt_of_a_step_is_logged(self) -> None:
        @self.app.workflow(retry=Retry(attempts=2, backoff=0))
        def shaky(flow: Flow) -> float:
            return flow.step("a", lambda: 1 / (current_step().attempt - 1))

        with self.assertLogs("cronosdb", "WARNING") as logs:
            self.start_worker()
            self.assertEqual(shaky.apply_async(id="7").get(PATIENCE), 1)
        self.assertRegex("".join(logs.output), '(?s)"a" of run shaky/7 failed in attempt 1.*Zero')

    def test_steps_that_are_awaited_together_fail_the_run(self) -> None:
        @self.app.workflow
        async def hasty(flow: AsyncFlow) -> None:
            await asyncio.gather(flow.step("a", int), flow.step("b", int))

        self.start_worker()
        self.assertRaisesRegex(JobError, r"use flow.group\(\)", hasty.delay().get, PATIENCE)

    def test_a_suspension_runs_no_step_of_a_finally_block(self) -> None:
        trace = []

        @self.app.workflow
        def tidy(flow: Flow) -> Any:
            try:
                return flow.wait_for("go")
            finally:
                flow.step("clean up", lambda: trace.append("cleaned"))

        self.start_worker()
        run = tidy.delay()
        until(lambda: run.state() == "waiting")
        self.assertEqual(trace, [])
        run.signal("go", 5)
        self.assertEqual((run.get(PATIENCE), trace), (5, ["cleaned"]))

    def test_a_result_that_cannot_be_stored_fails_its_step_once(self) -> None:
        calls = []

        @self.app.workflow(retry=Retry(backoff=3600))
        def odd(flow: Flow) -> list[str]:
            errors = []
            for name, result in [("set", {1}), ("large", "x" * 2**21)]:
                try:
                    flow.step(name, lambda: (calls.append(name), result))  # type: ignore[func-returns-value]  # noqa: B023
                except StepError as error:
                    errors.append(error.step)
            return errors

        self.start_worker()
        self.assertEqual((odd.delay().get(PATIENCE), calls), (["set", "large"], ["set", "large"]))

    def test_a_long_history_is_read_in_pages(self) -> None:
        calls: list[int] = []

        def page() -> str:
            calls.append(1)
            return "x" * 900_000

        @self.app.workflow
        def long(flow: Flow) -> int:
            size = sum(len(flow.step(f"page {at}", page)) for at in range(6))
            flow.sleep("replay", 0.05)
            return size

        self.start_worker()
        self.assertEqual((long.delay().get(PATIENCE), len(calls)), (5_400_000, 6))

    def test_a_lost_reply_repeats_no_stored_step(self) -> None:
        relay, calls = self.start_relay(), []
        app = self.create_app(relay.url)

        @app.workflow
        def order(flow: Flow) -> None:
            flow.step("mail", lambda: calls.append(1))
            flow.transact("charge", lambda tx: tx.keys.incrby("charged", 1))

        self.start_worker(app)
        for count, command in enumerate([b"WORKFLOW.CLAIM", b"WORKFLOW.SAVE", b"COMMIT"], start=1):
            relay.lose_reply = command
            order.delay().get(PATIENCE)
            self.assertEqual((len(calls), int(self.redis.get("charged"))), (count, count))

    def test_a_step_that_is_running_at_the_cancellation_is_undone(self) -> None:
        gate, trace = self.gate(), []

        def charge() -> str:
            trace.append("charge")
            gate.wait()
            return "payment"

        @self.app.workflow
        def order(flow: Flow) -> None:
            flow.step("reserve", lambda: "stock", undo=trace.append)
            flow.step("charge", charge, undo=trace.append)
            flow.step("ship", lambda: trace.append("ship"))

        self.start_worker()
        run = order.delay()
        until(lambda: trace)
        run.cancel()
        gate.set()
        self.assertRaisesRegex(JobError, "was cancelled", run.get, PATIENCE)
        self.assertEqual(trace, ["charge", "payment", "stock"])

    def test_an_interrupted_step_runs_again_with_its_key_before_it_is_undone(self) -> None:
        never, keys, refunds = self.gate(), list[str](), list[str]()

        def charge() -> str:
            keys.append(current_step().key)
            if len(keys) == 1:
                never.wait()
            return keys[-1]

        @self.app.workflow
        def order(flow: Flow) -> None:
            flow.step("charge", charge, undo=refunds.append)

        worker = self.start_worker(grace=0)
        run = order.s().set(id="17").delay()
        until(lambda: keys)
        worker.stop()
        self.worker_thread.join()
        run.cancel()
        self.start_worker()
        self.assertRaisesRegex(JobError, "was cancelled", run.get, PATIENCE)
        key = keys[0]
        self.assertRegex(key, rf"^{self.namespace}~\d+:order/17/charge$")
        self.assertEqual((keys, refunds), ([key, key], [key]))

    def test_an_undo_is_retried_and_its_failure_does_not_stop_the_others(self) -> None:
        trace = []

        def flaky(_: object) -> None:
            trace.append(current_step().attempt)
            if current_step().attempt == 1:
                raise ValueError

        @self.app.workflow(retry=Retry(backoff=0.01))
        def order(flow: Flow) -> None:
            flow.step("a" * 128, int, undo=flaky)
            flow.step("b", int, undo=refuse)
            flow.step("c", refuse)

        self.start_worker()
        with self.assertRaisesRegex(JobError, 'Step "b" was not undone: PermanentError: Refused'):
            order.delay().get(PATIENCE)
        self.assertEqual(trace, [1, 2])

    def test_a_retry_repeats_all_failed_jobs_of_a_group_but_no_handled_failure(self) -> None:
        broken, calls = {1, 3}, []

        @self.app.task
        def part(n: int) -> int:
            calls.append(n)
            if n in broken:
                refuse()
            return n

        @self.app.workflow
        def whole(flow: Flow) -> list[int]:
            with contextlib.suppress(StepError):
                flow.step("optional", lambda: refuse(calls.append(-1)))  # type: ignore[func-returns-value]
            return flow.group("part", map(part.s, range(4)))

        self.start_worker()
        run = whole.delay()
        self.assertRaisesRegex(JobError, 'Step "part/1" failed', run.get, PATIENCE)
        broken.clear()
        self.assertTrue(run.retry())
        self.assertEqual((run.get(PATIENCE), sorted(calls)), ([0, 1, 2, 3], [-1, 0, 1, 1, 2, 3, 3]))

    def test_a_retry_that_skips_a_compensating_step_needs_force(self) -> None:
        bugs = [KeyError("bug")]

        @self.app.workflow
        def order(flow: Flow) -> None:
            try:
                if bugs:
                    raise bugs.pop()
            except KeyError:
                flow.step("refund", int)
                raise
            flow.step("ship", int)

        self.start_worker()
        run = order.delay()
        self.assertRaisesRegex(JobError, "bug", run.get, PATIENCE)
        run.retry()
        self.assertRaisesRegex(JobError, 'skips step "refund"', run.get, PATIENCE)
        run.retry(force=True)
        run.get(PATIENCE)

    def test_newer_code_continues_a_run_and_sees_its_version(self) -> None:
        def order(flow: Flow) -> int:
            flow.wait_for("go")
            return flow.version

        old = self.app.workflow(version=1)(order)
        worker = self.start_worker()
        run = old.delay()
        until(lambda: run.state() == "waiting")
        worker.stop()
        self.worker_thread.join()
        newer = self.create_app(URL)
        new = newer.workflow(version=2)(order)
        self.start_worker(newer)
        runs = [run, new.delay()]
        for each in runs:
            each.signal("go")
        self.assertEqual([each.get(PATIENCE) for each in runs], [1, 2])

    def test_the_timeout_of_a_workflow_cancels_a_scheduled_run(self) -> None:
        @self.app.workflow(timeout=0.05)
        def endless(flow: Flow, note: str) -> None:
            flow.wait_for("never")

        self.start_worker()
        run = endless.handle(self.app.schedule("a", "@yearly", endless.s("hi")).run())
        self.assertRaisesRegex(JobError, "was cancelled", run.get, PATIENCE)
        stored = json.loads(self.redis.execute_command("WORKFLOW.GET", "endless", run.id))
        self.assertEqual(stored["input"], '{"note":"hi"}')
