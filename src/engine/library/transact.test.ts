import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { EngineFixture } from "../../../test/support/engine-fixture.ts";
import { hasCode } from "../../../test/support/test-shard.ts";
import type { SyncTransactionWithoutJobs } from "./database-api.ts";
import type { Engine } from "../engine.ts";

async function start(t: TestContext, recordBytesMax?: number): Promise<Engine> {
  const options = recordBytesMax === undefined ? {} : { recordBytesMax };
  return (await EngineFixture.start(t, options)).engine;
}

const mine = new Error("Ann has not enough");
const event = { topic: "t", id: "a", at: 1, payload: "p" };

test("transact(): a caught error does not abort the transaction", async (t) => {
  const db = await start(t);
  const view = new DataView(new ArrayBuffer(2));
  const rows: readonly unknown[] = ["1", Number.NaN, null, undefined, { length: 3 }, view, "2"];
  const skipped = await db.transact((tx) => {
    let count = 0;
    for (const [at, row] of rows.entries()) {
      for (const write of [
        () => tx.keys().set(`k${at}`, row as string),
        () => tx.keys().hash.set(`h${at}`, { good: "1", bad: row as string }),
        () => tx.zmap().set(`z${at}`, row as string),
      ]) {
        try {
          write();
        } catch (error) {
          assert.ok(hasCode("INVALID_ARGUMENT")(error), String(error));
          count++;
        }
      }
    }
    return count;
  });
  assert.equal(skipped, 15);
  await db.keys.set("after", "1");
  const keys = [];
  for await (const key of db.keys.scan()) keys.push(String(key));
  assert.deepEqual(keys, ["after", "h0", "h6", "k0", "k6"]);
});

test("transact(): an operation that is too large leaves no partial writes", async (t) => {
  const db = await start(t, 16_000);
  const fields = Object.fromEntries(Array.from("abcdef", (name) => [name, "x".repeat(1000)]));
  const attempts: readonly ((tx: SyncTransactionWithoutJobs) => unknown)[] = [
    (tx) => tx.keys().hash.set("new", fields),
    (tx) => tx.keys().set("hash", "x".repeat(4000)),
    (tx) => tx.events.publish({ ...event, id: "big", payload: "x".repeat(4000) }),
  ];
  await db.keys.hash.set("hash", { f: "1" });
  await db.transact((tx) => {
    tx.keys().set("full", "x".repeat(5000));
    for (const attempt of attempts) assert.throws(() => attempt(tx), hasCode("TOO_LARGE"));
    assert.equal(tx.events.publish({ ...event, id: "small" }).duplicate, false);
  });
  assert.equal(await db.keys.exists("new"), 0);
  assert.deepEqual(
    (await db.keys.hash.getAll("hash")).map(({ field }) => String(field)),
    ["f"],
  );
  assert.equal(await db.keys.hash.set("new", { a: "1" }), 1);
  assert.equal((await db.events.publish({ ...event, id: "big" })).duplicate, false);
  assert.equal((await db.events.publish({ ...event, id: "small" })).duplicate, true);
});

test("transact() rejects functions that return promises, and reports their own error", async (t) => {
  const db = await start(t);
  const synchronous = /must be synchronous: it returned a promise. Use await before or after/;
  const late = async (tx: SyncTransactionWithoutJobs): Promise<void> => {
    tx.keys().set("k", "1");
    await Promise.resolve();
    tx.keys().set("k", "2");
  };
  const thenable = (tx: SyncTransactionWithoutJobs): PromiseLike<number> => {
    tx.keys().set("k", "1");
    const inner = new Promise<number>(() => {});
    // oxlint-disable-next-line unicorn/no-thenable -- as the promises of other libraries are
    return { then: (...hooks) => inner.then(...hooks) };
  };
  await assert.rejects(db.transact(late), synchronous);
  await assert.rejects(db.transact(thenable), synchronous);
  await assert.rejects(
    db.transact(() => new Promise(() => {})),
    synchronous,
  );
  const own = async (): Promise<void> => {
    throw mine;
  };
  await assert.rejects(db.transact(own), mine);
  await assert.rejects(
    db.transact(async () => void (await own())),
    mine,
  );
  assert.equal(await db.keys.get("k"), undefined);
});

test("transact() fails when its function calls the database, also if that is caught", async (t) => {
  const db = await start(t);
  const { keys, events, namespaces } = db;
  const zmap = db.zmap();
  const calls: readonly (() => unknown)[] = [
    () => db.keys.set("k", "1"),
    () => db.events.publish(event),
    () => db.namespaces.create("n"),
    () => db.namespace("n").keys.get("k"),
    () => db.zmap().set("k", "1"),
    () => db.series("m").createDatabase(),
    () => db.transact(() => 1),
    // These handles were obtained from the database before the transaction.
    () => keys.set("k", "1"),
    () => keys.scan()[Symbol.asyncIterator]().next(),
    () => events.publish(event),
    () => events.publishBatch([event]),
    () => namespaces.create("n"),
    () => zmap.set("k", "1"),
  ];
  for (const call of calls) {
    const careless = (tx: SyncTransactionWithoutJobs): void => {
      tx.keys().set("k", "1");
      try {
        call();
      } catch {}
    };
    const refused = /must not call the database: use what/;
    await assert.rejects(db.transact(careless), refused, String(call));
    const throwing = (): void => {
      careless({ keys: () => ({ set: () => {} }) } as unknown as SyncTransactionWithoutJobs);
      throw mine;
    };
    await assert.rejects(db.transact(throwing), mine);
  }
  assert.equal(await db.keys.get("k"), undefined);
  assert.equal((await db.events.publish(event)).duplicate, false);
});

test("transact(): a `tx` cannot be used in a later transaction", async (t) => {
  const db = await start(t);
  let kept: ReturnType<SyncTransactionWithoutJobs["keys"]> | undefined;
  await db.transact((tx) => void (kept = tx.keys()));
  const isOver = hasCode("CLOSED");
  assert.throws(() => kept?.set("a", "1"), isOver);
  await assert.rejects(
    db.transact(() => kept?.set("a", "1")),
    isOver,
  );
  assert.equal(await db.keys.get("a"), undefined);
});

test("transact(): an ack outside `tx` fails the transaction, and the event is redelivered", async (t) => {
  const db = await start(t);
  await db.events.publish(event);
  for await (const taken of db.events.subscribe({ topic: "t", group: "g" })) {
    const beside = db.transact((tx) => {
      tx.keys().set("a", "1");
      void taken.ack();
    });
    await assert.rejects(beside, /must not call the database/);
    assert.equal(await db.events.eventState("t", "a"), "running");
    await taken.ack();
    break;
  }
  assert.equal(await db.keys.get("a"), undefined);
});
