"""Transactions: their documents and keys, and what happens when a connection is lost."""

import asyncio
import contextlib
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime
from decimal import Decimal
from typing import Any
from unittest import mock

from cronosdb import (
    AsyncTransaction,
    ConflictError,
    CronosError,
    Flow,
    OutcomeUnknownError,
    ServerError,
    Transaction,
)
from support import PATIENCE, ServerTest


class TransactionTest(ServerTest):
    def test_documents_keep_their_types(self) -> None:
        document = {
            "_id": 7,
            "times": [datetime(year, 1, 2, 3, 4, 5, 6000, UTC) for year in (1, 1969, 2030, 9999)],
            "price": Decimal("12.50"),
            "bytes": b"\x00\xff",
            "numbers": [2**62 + 1, -1, 0.5],
            "nested": {"ü": None, "owner": {"$oid": "65f0a1b2c3d4e5f601234567"}},
        }
        self.assertEqual(self.app.transact(lambda tx: tx.bucket("b").insert_one(document)), 7)
        filter = {"times": datetime(2030, 1, 2, 3, 4, 5, 6000, UTC)}
        self.assertEqual(self.app.transact(lambda tx: tx.bucket("b").find_one(filter)), document)

    def test_the_methods_of_a_bucket(self) -> None:
        def use(tx: Transaction) -> None:
            bucket = tx.bucket("b")
            increment = {"$inc": {"n": 1000}}
            missing = [bucket.find(), bucket.find_one({}), bucket.count(), bucket.delete_one({})]
            self.assertEqual(missing, [[], None, 0, 0])
            self.assertEqual(bucket.update_one({"n": 0}, {"$set": {"a": 1}}, upsert=True), 1)
            ids = [bucket.insert_one({"n": n}) for n in range(1, 250)]
            self.assertEqual(bucket.find_one({"_id": ids[0]}), {"_id": ids[0], "n": 1})
            self.assertEqual([each["n"] for each in bucket.find(sort={"n": 1})], list(range(250)))
            self.assertEqual([each["n"] for each in bucket.find(sort={"n": -1}, limit=1)], [249])
            for fields in ({"n": 1}, {}):
                self.assertRaisesRegex(ValueError, "have operators", bucket.update_one, {}, fields)
            self.assertEqual(bucket.update_one({}, increment), 1)
            self.assertEqual(bucket.update_many({"n": {"$lt": 1000}}, increment), 249)
            with self.assertRaises(ServerError) as caught:
                bucket.insert_one({"_id": ids[0]})
            self.assertEqual(caught.exception.code, "DUPLICATEKEY")
            self.assertEqual((bucket.delete_one({}), bucket.count()), (1, 249))
            self.assertEqual(bucket.delete_many({}), 249)

        self.app.transact(use)

    def test_keys_have_the_replies_of_redis_py(self) -> None:
        def use(tx: Transaction) -> list[Any]:
            keys = tx.keys
            keys.hset("h", mapping={"a": 1})
            keys.zadd("z", {"m": 1.5})
            scores = keys.zrange("z", 0, -1, withscores=True)
            return [keys.set("k", "v", ex=60), keys.get("k"), keys.hgetall("h"), scores]

        self.assertEqual(self.app.transact(use), [True, b"v", {b"a": b"1"}, [(b"m", 1.5)]])

    def test_reading_a_bucket_that_does_not_exist_yet_conflicts_with_its_first_insert(self) -> None:
        both_have_read, tries = threading.Barrier(2), []

        def insert_if_empty(tx: Transaction) -> None:
            is_empty = tx.bucket("b").count() == 0
            tries.append(1)
            if len(tries) <= 2:
                both_have_read.wait(PATIENCE)
            if is_empty:
                tx.bucket("b").insert_one({})

        with ThreadPoolExecutor() as pool:
            list(pool.map(self.app.transact, [insert_if_empty] * 2))
        self.assertEqual(self.app.transact(lambda tx: tx.bucket("b").count()), 1)

    def test_conflicts_end_after_the_last_try(self) -> None:
        def spoil(tx: Transaction) -> None:
            tx.keys.incrby("n", 100)
            self.redis.incrby("n", 1)

        with mock.patch("cronosdb._commit._TRIES_MAX", 2), self.assertRaises(ConflictError):
            self.app.transact(spoil)
        self.assertEqual(self.redis.get("n"), b"2")

    def test_a_lost_connection_never_repeats_or_splits_the_writes(self) -> None:
        relay, calls = self.start_relay(), []
        app = self.create_app(relay.url)

        def count(tx: Transaction, key: str) -> None:
            calls.append(key)
            tx.keys.incrby(key, 1)
            # Even a function that hides the loss cannot write outside of its transaction.
            for _ in range(2):
                with contextlib.suppress(CronosError):
                    tx.keys.decrby(key, -10)

        for loss, command, expected_calls in [
            ("lose_reply", "COMMIT", 1),
            ("lose_request", "COMMIT", 2),
            ("lose_reply", "DECRBY", 2),
            ("lose_reply", "BEGIN", 1),
        ]:
            key = f"{loss} {command.lower()}"
            setattr(relay, loss, command.encode())
            app.transact(count, key)
            self.assertIsNone(getattr(relay, loss))
            self.assertEqual((self.redis.get(key), calls.count(key)), (b"21", expected_calls), key)

    def test_an_outcome_that_stays_unknown_is_reported_with_its_token(self) -> None:
        relay = self.start_relay()
        app = self.create_app(relay.url, retry_for=0)
        relay.lose_reply = b"COMMIT"
        relay.after_loss = relay.close
        with (
            mock.patch("cronosdb._commit._OUTCOME_SECONDS_MIN", 0),
            self.assertRaises(OutcomeUnknownError) as caught,
        ):
            app.transact(lambda tx: tx.keys.incrby("n", 1))
        self.assertTrue(self.redis.execute_command("COMMIT", "TOKEN", caught.exception.token))
        self.assertEqual(self.redis.get("n"), b"1")

    def test_tx_is_useless_after_its_function(self) -> None:
        leaked = self.app.transact(lambda tx: tx)
        self.assertRaisesRegex(RuntimeError, "has ended", leaked.keys.set, "k", 1)

    def test_a_coroutine_function_is_refused_by_the_blocking_form(self) -> None:
        async def write(tx: Any) -> None: ...

        self.assertRaisesRegex(TypeError, "is asynchronous", self.app.transact, write)

    def test_a_forgotten_await_commits_nothing(self) -> None:
        task = self.app.task(name="ship")(lambda: None)
        writes: list[Callable[[AsyncTransaction], Any]] = [
            lambda tx: tx.add(task.s()),
            lambda tx: tx.keys.incr("n"),
            lambda tx: tx.bucket("b").insert_one({}),
        ]

        async def buy(tx: AsyncTransaction, write: Callable[[AsyncTransaction], Any]) -> None:
            await tx.keys.set("order", 1)
            self.addCleanup(write(tx).close)

        async def main() -> None:
            for write in writes:
                with self.assertRaisesRegex(RuntimeError, "was not awaited"):
                    await self.app.atransact(buy, write)
            await self.app.aclose()

        asyncio.run(main())
        self.assertIsNone(self.redis.get("order"))

    def test_a_cancelled_transaction_leaves_nothing_open(self) -> None:
        async def main() -> None:
            has_written = asyncio.Event()

            async def hang(tx: AsyncTransaction) -> None:
                await tx.keys.set("cancelled", 1)
                has_written.set()
                await asyncio.Event().wait()

            task = asyncio.create_task(self.app.atransact(hang))
            await has_written.wait()
            task.cancel()
            await asyncio.wait([task])
            await self.app.atransact(lambda tx: tx.keys.set("next", 1))
            await self.app.aclose()

        asyncio.run(main())
        self.assertEqual(self.redis.mget("cancelled", "next"), [None, b"1"])

    def test_runs_are_started_signalled_and_cancelled_with_the_data(self) -> None:
        @self.app.workflow
        def waiter(flow: Flow) -> Any:
            return flow.wait_for("go")

        def change(tx: Transaction, fails: bool) -> None:
            tx.signal(run, "go", fails)
            tx.cancel(job)
            if fails:
                raise KeyError

        later = self.app.task(name="later")(lambda: None).s().set(countdown=3600)
        run, job = self.app.transact(lambda tx: (tx.add(waiter.s()), tx.add(later)))
        self.assertRaises(KeyError, self.app.transact, change, True)
        self.assertEqual(job.state(), "pending")
        self.app.transact(change, False)
        self.start_worker()
        self.assertEqual((run.get(PATIENCE), job.state()), (False, None))
