"""How a worker treats handlers that misbehave, and how it stops and reconnects."""

import asyncio
import os
import subprocess
import sys
import tempfile
import threading
import urllib.request
from pathlib import Path
from typing import Any

from cronosdb import App, JobError, Retry, RetryLater, ServerError, Worker, current_job
from support import PATIENCE, URL, ServerTest, until

ONCE = Retry(attempts=1)


class WorkerTest(ServerTest):
    def test_what_no_retry_can_fix_fails_at_once(self) -> None:
        @self.app.task(retry=Retry(attempts=2, backoff=3600))
        def work(kind: str) -> object:
            return {1} if kind == "set" else "x" * 2**21

        self.start_worker()
        for id, (payload, message) in enumerate(
            [
                (b"\xff", "payload is not JSON"),
                (b"[1]", r"does not fit work\(\): expected an object"),
                (b'{"sort":1}', "does not fit work.*'kind'"),
                (b'{"kind":"set"}', "result cannot be stored as JSON"),
                (b'{"kind":"large"}', "result must have at most 1048576 bytes"),
            ]
        ):
            self.redis.execute_command("EVENT.PUBLISH", "work", id, "IN", 0, payload)
            self.assertRaisesRegex(JobError, message, work.handle(str(id)).get, PATIENCE)

    def test_a_handle_leaves_a_job_that_only_an_observer_has_not_finished(self) -> None:
        @self.app.task
        def observed() -> int:
            return 1

        job = observed.delay()
        self.assertTrue(self.redis.execute_command("EVENT.TAKE", "observed", "GROUP", "audit"))
        self.start_worker()
        self.assertEqual(job.get(PATIENCE), 1)
        self.assertFalse(job.cancel())
        self.app.transact(lambda tx: tx.cancel(job))
        self.assertEqual(job.get(PATIENCE), 1)
        self.assertEqual(self.redis.execute_command("EVENT.CANCEL", "observed", job.id), 1)

    def test_no_exception_ends_the_worker(self) -> None:
        class Unprintable(Exception):
            def __str__(self) -> str:
                raise ValueError

        errors = [
            SystemExit(3),
            asyncio.CancelledError(),
            Unprintable(),
            ValueError("\ud800 FINAL"),
        ]

        @self.app.task(retry=ONCE)
        def plain(at: int) -> None:
            raise errors[at]

        @self.app.task(retry=ONCE)
        async def coroutine(at: int) -> None:
            raise errors[at]

        self.start_worker()
        for task in (plain, coroutine):
            for at, error in enumerate(errors):
                with self.assertRaisesRegex(JobError, type(error).__name__) as caught:
                    task.delay(at).get(PATIENCE)
                self.assertIn("raise errors[at]", caught.exception.stack or "")

    def test_retry_later_replaces_the_backoff(self) -> None:
        @self.app.task(retry=Retry(backoff=3600))
        def work() -> int:
            if current_job().attempt == 1:
                raise RetryLater(countdown=0.01)
            return current_job().attempt

        self.start_worker()
        self.assertEqual(work.delay().get(PATIENCE), 2)

    def test_a_timeout_fails_the_attempt_and_frees_the_slot(self) -> None:
        never = self.gate()

        @self.app.task(retry=Retry(attempts=2, backoff=0), timeout=0.02, concurrency=1)
        def plain() -> None:
            never.wait()

        @self.app.task(retry=ONCE, timeout=0.02)
        async def coroutine() -> None:
            await asyncio.Event().wait()

        self.start_worker()
        for task in (plain, coroutine):
            self.assertRaisesRegex(JobError, "took longer than 0.02 s", task.delay().get, PATIENCE)

    def test_a_cancelled_thread_keeps_its_slot_until_it_returns(self) -> None:
        gate, trace = self.gate(), []

        @self.app.task(concurrency=1)
        def work(name: str) -> None:
            trace.append(f"{name} begins")
            gate.wait()
            trace.append(f"{name} ends")

        self.start_worker()
        first = work.delay("a")
        until(lambda: trace)
        second = work.delay("b")
        first.cancel()
        until(lambda: second.state() == "running")
        gate.set()
        second.get(PATIENCE)
        self.assertEqual(trace, ["a begins", "a ends", "b begins", "b ends"])

    def test_after_the_grace_period_a_job_returns_as_the_same_attempt(self) -> None:
        never, attempts = self.gate(), []

        @self.app.task
        def work() -> None:
            attempts.append(current_job().attempt)
            if len(attempts) == 1:
                never.wait()

        worker = self.start_worker(grace=0.01)
        handle = work.delay()
        until(lambda: attempts)
        worker.stop()
        self.worker_thread.join()
        self.start_worker()
        handle.get(PATIENCE)
        self.assertEqual(attempts, [1, 1])

    def test_a_lost_acknowledgement_is_sent_again(self) -> None:
        relay, calls = self.start_relay(), []
        app = self.create_app(relay.url)
        work = app.task(name="work")(lambda: calls.append(1))
        relay.lose_request = b"EVENT.ACK"
        self.start_worker(app)
        work.delay().get(PATIENCE)
        self.assertEqual((calls, relay.lose_request), ([1], None))

    def test_a_silent_connection_is_replaced(self) -> None:
        relay = self.start_relay()
        app = self.create_app(relay.url, socket_timeout=1, retry_for=PATIENCE)
        work = app.task(name="work")(lambda: 1)
        self.start_worker(app)
        work.delay().get(PATIENCE)
        with self.assertLogs("cronosdb", "WARNING") as logs:
            relay.is_silent = True
            until(lambda: logs.output)
        relay.is_silent = False
        self.assertEqual(work.delay().get(PATIENCE), 1)

    def test_the_worker_continues_after_its_topic_is_deleted(self) -> None:
        app = App(URL)
        self.addCleanup(app.close)
        work = app.task(name=self.namespace)(lambda: 1)
        self.start_worker(app)
        work.delay().get(PATIENCE)
        url = f"{os.environ['TEST_HTTP_URL']}/api/v1/topics/{work.name}"
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        direct.open(urllib.request.Request(url, method="DELETE")).close()
        self.assertEqual(work.delay().get(PATIENCE), 1)

    def test_a_user_needs_only_read_write_and_transaction(self) -> None:
        rules = ["+@read", "+@write", "+@transaction", "+@connection", "~work", "~workflow.flow"]
        home = ["resetnamespaces", f"ns:{self.namespace}", f"home:{self.namespace}", "~notes"]
        self.redis.execute_command("ACL", "SETUSER", self.namespace, "on", ">pw", *rules, *home)
        app = App(URL, username=self.namespace, password="pw")
        self.addCleanup(app.close)
        work = app.task(name="work", retry=ONCE)(lambda: 1)

        @app.workflow
        def flow(flow: Any) -> object:
            flow.transact("note", lambda tx: tx.bucket("notes").insert_one({}))
            return flow.call("work", work.s())

        self.start_worker(app)
        self.assertEqual(flow.delay().get(PATIENCE), 1)
        app.task(name="other")(lambda: 1)
        with self.assertRaises(ServerError) as caught:
            Worker(app, only=["other"]).run()
        self.assertEqual(caught.exception.code, "NOPERM")

    def test_a_worker_runs_on_the_loop_of_an_application(self) -> None:
        @self.app.task
        async def work() -> str:
            return threading.current_thread().name

        async def main() -> str:
            running = asyncio.create_task(Worker(self.app).arun())
            result = await (await work.adelay()).aget(PATIENCE)
            running.cancel()
            await asyncio.wait([running])
            await self.app.aclose()
            self.assertEqual(asyncio.all_tasks(), {asyncio.current_task()})
            return result

        self.assertEqual(asyncio.run(main()), "MainThread")

    def test_the_command_explains_its_errors(self) -> None:
        folder = self.enterContext(tempfile.TemporaryDirectory())
        source = "import cronosdb\napp = cronosdb.App(namespace='missing')\napp.task(name='a')(id)"
        Path(folder, "tasks.py").write_text(source)
        for args, message in [
            (["typo"], "there is no module 'typo'"),
            (["tasks:cronosdb"], "tasks.cronosdb must be a cronosdb.App"),
            (["tasks", "--only", "b"], "no task or workflow 'b': it has ['a']"),
            (["tasks"], "cronosdb-worker: NOSUCHNAMESPACE"),
        ]:
            command = [sys.executable, "-m", "cronosdb", *args]
            env = {**os.environ, "CRONOS_RESP_URL": URL}
            run = subprocess.run(command, cwd=folder, env=env, capture_output=True, text=True)
            self.assertNotEqual(run.returncode, 0)
            self.assertIn(message, run.stderr)
            self.assertNotIn("Traceback", run.stderr)
