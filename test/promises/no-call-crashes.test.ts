/** No sequence of calls and no thrown value may crash an application, embedded or remote. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { open } from "../../src/index.ts";
import { waitForIdle } from "../support/engine-fixture.ts";
import { serveDatabase } from "../support/grpc-database.ts";
import { unusualThrownValues } from "../support/odd-throws.ts";
import { untilEqual } from "../support/until.ts";

async function embedded(t: TestContext) {
  const db = await open(":memory:");
  t.after(() => db.close());
  return db;
}

async function remote(t: TestContext) {
  return (await serveDatabase(t)).remote;
}

for (const opened of [embedded, remote]) {
  test(`any value thrown by a handler or onFailure results in a dead letter: ${opened.name}`, async (t) => {
    const { events } = await opened(t);
    await events.configureTopic("t", { partitions: 1, maxAttempts: 1 });
    const all = unusualThrownValues.map((_, n) => ({
      topic: "t",
      id: String(n),
      at: 1,
      payload: "x",
    }));
    await events.publishBatch(all);
    const onFailure = ({ error }: { error: unknown }): Promise<void> => Promise.reject(error);
    const worker = events.work({ topic: "t", onFailure }, ({ id }) => {
      throw unusualThrownValues[Number(id)]?.[0];
    });
    const errors = async (): Promise<string[]> => {
      const { items } = await events.listDeadLetters({ topic: "t" });
      return items.map(({ lastError }) => lastError);
    };
    await untilEqual(
      errors,
      unusualThrownValues.map(([, text]) => text),
    );
    await worker.close();
  });
}

test("an unawaited nested transaction fails the outer one, embedded", async (t) => {
  const db = await embedded(t);
  const outer = db.transact((tx) => {
    tx.keys().set("a", "1");
    void db.transact((inner) => inner.keys().set("b", "1"));
  });
  await assert.rejects(outer, /Transaction function must not call the database/);
  assert.deepEqual([await db.keys.get("a"), await db.keys.get("b")], [undefined, undefined]);
});

test("an unawaited nested transaction fails the outer one, over the network", async (t) => {
  const db = await remote(t);
  const outer = db.transact(async (tx) => {
    await tx.keys().set("a", "1");
    void db.transact(async (inner) => inner.keys().set("b", "1"));
  });
  await assert.rejects(outer, /Transactions cannot be nested/);
  assert.deepEqual([await db.keys.get("a"), await db.keys.get("b")], [undefined, undefined]);
});

test("a worker that is closed at any moment costs no event an attempt", async (t) => {
  const { remote: db, clock } = await serveDatabase(t);
  const all = Array.from({ length: 200 }, (_, n) => ({ topic: "t", id: `e${n}`, at: 1 }));
  await db.events.publishBatch(all.map((event) => ({ ...event, payload: "x" })));
  const attempts: number[] = [];
  const work = () => {
    return db.events.work({ topic: "t", concurrency: 3 }, ({ attempt }) => attempts.push(attempt));
  };
  for (let turns = 0; turns < 20; turns++) {
    const worker = work();
    await waitForIdle(turns);
    await worker.close();
  }
  const last = work();
  await untilEqual(() => attempts.length, all.length);
  await last.close();
  await clock.advance(3_600_000);
  assert.deepEqual(
    attempts,
    all.map(() => 1),
  );
});
