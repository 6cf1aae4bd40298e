import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { memoryEngine } from "../../../../test/support/memory-engine.ts";
import { TickingClock } from "../../../../test/support/ticking-clock.ts";
import { BsonWriter } from "../../../bson/write.ts";
import { WORK_UNITS_PER_SLICE } from "../../../mql/pauses.ts";
import { TIME_SLICE_MS } from "../../../ports/scheduler.ts";
import { withCallOrder } from "../../library/ordered-database.ts";

const numbers = Array.from({ length: WORK_UNITS_PER_SLICE + 1_000 }, (_, at) => at);

/** The clock ends each slice after one step. */
async function setUp(t: TestContext) {
  const { engine } = await memoryEngine(new TickingClock(undefined, TIME_SLICE_MS));
  t.after(() => engine.close());
  const { item } = BsonWriter.prototype;
  const encoded = { sincePause: 0, most: 0 };
  BsonWriter.prototype.item = function (index, value) {
    if (encoded.sincePause++ === 0) queueMicrotask(() => (encoded.sincePause = 0));
    encoded.most = Math.max(encoded.most, encoded.sincePause);
    item.call(this, index, value);
  };
  t.after(() => (BsonWriter.prototype.item = item));
  return { db: withCallOrder(engine), encoded };
}

test("the ids of a large insertMany() are encoded in slices", async (t) => {
  const { db, encoded } = await setUp(t);
  assert.deepEqual(await db.bucket("b").insertMany(numbers.map((_id) => ({ _id }))), numbers);
  assert.ok(encoded.most <= WORK_UNITS_PER_SLICE, `${encoded.most} values`);
});

test("the values of distinct() are encoded in slices, except in a synchronous transaction", async (t) => {
  const { db, encoded } = await setUp(t);
  await db.bucket("b").insert({ numbers });
  encoded.most = 0;
  assert.deepEqual(await db.bucket("b").distinct("numbers"), numbers);
  assert.deepEqual(
    await db.transactAsync(async (tx) => tx.bucket("b").distinct("numbers")),
    numbers,
  );
  assert.ok(encoded.most <= WORK_UNITS_PER_SLICE, `${encoded.most} values`);
  assert.deepEqual(await db.transact((tx) => tx.bucket("b").distinct("numbers")), numbers);
});
