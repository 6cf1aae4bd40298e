import assert from "node:assert/strict";
import { test } from "node:test";
import {
  documentsDatabase,
  hasMongoCode,
  numberedDocuments,
} from "../../../test/support/documents-database.ts";
import { bson, documentOf, encodeObject } from "../../../test/support/documents-fixture.ts";
import { cpuWorkMeter } from "../../base/work-meter.ts";
import type { BsonArray } from "../../bson/types.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import { nextSlice } from "../../ports/scheduler.ts";

/** This clock advances with the amount of work done. */
class WorkClock extends SimulatedClock {
  readonly #start = cpuWorkMeter.done;
  #turnStart = cpuWorkMeter.done;
  /** The largest amount of work done in one event loop tick. */
  longestTurn = 0;

  override soon(callback: () => void): void {
    this.endTurn();
    super.soon(callback);
  }

  endTurn(): void {
    this.longestTurn = Math.max(this.longestTurn, cpuWorkMeter.done - this.#turnStart);
    this.#turnStart = cpuWorkMeter.done;
  }

  override monotonic(): number {
    return super.monotonic() + (cpuWorkMeter.done - this.#start) / 20_000;
  }
}

/** Returns an expression whose number of steps is `rounds` times the field n. */
function long(rounds: number): unknown {
  const last = { $max: { $range: [0, "$n"] } };
  return { $sum: { $map: { input: { $range: [0, rounds] }, in: last } } };
}

test("maxTimeMS interrupts an expression wherever it is used", async () => {
  const { engine, documents, session, insert } = await documentsDatabase(new WorkClock());
  await insert({ _id: 1, n: 100_000 });
  const endless = long(100_000);
  const request = { bucket: "b", maxTimeMs: 20 };
  const pipeline = bson([{ $set: { endless } }]) as BsonArray;
  const filter = documentOf({ $expr: endless });
  const isMulti = false;
  const first = async (cursor: ReturnType<typeof documents.find>) => (await cursor).next(9, 999);
  const runs = [
    () => first(documents.aggregate(session.context, { ...request, pipeline })),
    () =>
      first(documents.find(session.context, { ...request, projection: documentOf({ endless }) })),
    () => first(documents.find(session.context, { ...request, filter })),
    () => documents.count(session.context, { ...request, filter }),
    () =>
      documents.update(session.context, {
        ...request,
        filter: new Map(),
        update: pipeline,
        isMulti,
      }),
    () => documents.delete(session.context, { ...request, filter, isMulti }),
  ];
  for (const run of runs) await assert.rejects(async () => run(), hasMongoCode(50), String(run));
  await engine.close();
});

test("an update with long expressions pauses, and loses no concurrent write", async () => {
  const clock = new WorkClock();
  const { engine, documents, insert, update, find } = await documentsDatabase(clock);
  await insert({ _id: 1, n: 1_000, count: 0 }, { _id: 2, n: 1, count: 0 }, { _id: 3, n: 0 });
  const other = engine.openSession();
  const increment = { filter: documentOf({ _id: 1 }), update: documentOf({ $inc: { count: 1 } }) };
  let isRunning = true;
  const stages = [{ $set: { sum: long(100), count: { $add: ["$count", 1_000] } } }];
  const updating = update({ $expr: { $gt: [long(100), -1] }, n: { $gt: 0 } }, stages);
  const ended = updating.finally(() => (isRunning = false));
  let increments = 0;
  // The update must finish even though the document keeps changing.
  for (; increments < 500; increments++) {
    if (!isRunning) break;
    await documents.update(other.context, { bucket: "b", ...increment, isMulti: false });
    await nextSlice(clock);
  }
  assert.equal((await ended).modified, 2);
  assert.ok(increments > 1 && increments < 500, `${increments} writes of others`);
  assert.deepEqual(await find({ n: { $gt: 0 } }), [
    { _id: 1, n: 1_000, count: 1_000 + increments, sum: 99_900 },
    { _id: 2, n: 1, count: 1_000, sum: 0 },
  ]);
  await engine.close();
});

/** This amount of work takes about 50 ms. */
const TURN_WORK_MAX = 1_000_000;

for (const [count, n] of [
  [1, 20_000],
  [150, 150],
] as const) {
  test(`a validator pauses on every write path, with ${count} documents`, async () => {
    const clock = new WorkClock();
    const database = await documentsDatabase(clock);
    const { engine, documents, session, insert, update, find, aggregate } = database;
    const validator = documentOf({ $expr: { $gt: [long(100), "$floor"] } });
    for (const name of ["b", "out", "merged"])
      documents.createBucket(session.context, name, { validator });
    const before = cpuWorkMeter.done;
    assert.equal(
      (await insert(...numberedDocuments(count, () => ({ n, floor: 0 })))).inserted,
      count,
    );
    assert.ok(cpuWorkMeter.done - before > TURN_WORK_MAX);
    const { failed, inserted } = await insert({ n, floor: 0 }, { n, floor: 1e9 }, { n, floor: 0 });
    assert.deepEqual(
      [inserted, failed[0]?.index, hasMongoCode(121)(failed[0]?.error)],
      [1, 1, true],
    );
    assert.equal((await update({}, { $inc: { floor: 1 } })).modified, count + 1);
    await assert.rejects(update({}, { $set: { floor: 1e9 } }), hasMongoCode(121));
    const upsert = { filter: documentOf({ _id: -1 }), update: documentOf({ n, floor: 1 }) };
    await documents.update(session.context, {
      bucket: "b",
      ...upsert,
      isMulti: false,
      isUpsert: true,
    });
    await aggregate({ $out: "out" });
    await aggregate({ $merge: "merged" });
    const whenMatched = [{ $set: { given: "$$sum", own: long(100) } }];
    await aggregate({ $merge: { into: "merged", let: { sum: long(100) }, whenMatched } });
    await assert.rejects(
      aggregate({ $set: { floor: 1e9 } }, { $merge: "merged" }),
      hasMongoCode(121),
    );
    const sum = 100 * (n - 1);
    assert.equal((await find({ floor: 1 }, "out")).length, count + 2);
    assert.equal((await find({ floor: 1, given: sum, own: sum }, "merged")).length, count + 2);
    clock.endTurn();
    assert.ok(clock.longestTurn < TURN_WORK_MAX, `${clock.longestTurn} units in one turn`);
    await engine.close();
  });
}

test("maxTimeMS ends a validator and the expressions of $merge", async () => {
  const { engine, documents, session, insert, find } = await documentsDatabase(new WorkClock());
  await insert({ _id: 1, n: 100_000 });
  const request = { bucket: "b", maxTimeMs: 20 };
  const endless = long(100_000);
  const $merge = { into: "b", let: { endless }, whenMatched: [{ $set: { a: "$$endless" } }] };
  const pipeline = bson([{ $merge }]) as BsonArray;
  const merge = async () => documents.aggregate(session.context, { ...request, pipeline });
  await assert.rejects(merge, hasMongoCode(50));
  documents.changeBucket(session.context, "b", { validator: documentOf({ $expr: endless }) });
  const inserted = { ...request, documents: [encodeObject({ n: 100_000 })] };
  await assert.rejects(async () => documents.insert(session.context, inserted), hasMongoCode(50));
  assert.deepEqual(await find(), [{ _id: 1, n: 100_000 }]);
  await engine.close();
});

test("expressions that cannot pause have a work limit", async () => {
  const { engine, documents, session, insert, update } = await documentsDatabase();
  const all = { $range: [0, "$n"] };
  const slices = { $map: { input: { $range: [0, 1_000] }, in: { $slice: ["$$all", 1] } } };
  const size = { $size: { $let: { vars: { all }, in: slices } } };
  await insert({ _id: 1, n: 700_000 });
  assert.equal((await update({}, [{ $set: { size } }])).modified, 1);
  const request = { bucket: "b", filter: new Map(), isMulti: false };
  const pipeline = bson([{ $set: { size } }]) as BsonArray;
  assert.throws(() => {
    return session.atomically(() =>
      documents.update(session.context, { ...request, update: pipeline }),
    );
  }, /needs more than 10000000 steps/);
  await engine.close();
});
