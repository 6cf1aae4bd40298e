/** Tests that routing a call to the shards of a divided bucket compiles its large filters in steps. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { inspect } from "node:util";
import { BucketShards, shardKeyValueFor } from "../../../test/support/sharded-buckets.ts";
import { cpuWorkMeter } from "../../base/work-meter.ts";
import { BsonRegex } from "../../bson/types.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";

/** It matches five of the ten documents. */
const filter = {
  s: { $in: Array.from({ length: 500 }, (_, n) => new BsonRegex(`^S${2 * n}$`, "i")) },
};
const lookup = { $lookup: { from: "b", pipeline: [{ $match: filter }], as: "x" } };

const calls: Record<string, (db: BucketShards) => Promise<unknown>> = {
  find: async (db) => (await db.find("b", { filter })).length,
  aggregate: async (db) => (await db.aggregate("b", [{ $match: filter }])).length,
  $lookup: async (db) =>
    (await db.aggregate("b", [{ $limit: 1 }, lookup, { $unwind: "$x" }])).length,
  explain: async (db) => {
    const explain = { aggregate: "b", pipeline: [{ $match: filter }], cursor: {} };
    const plan = await db.run({ explain, verbosity: "executionStats" });
    return Number(/nReturned: (\d+)/.exec(inspect(plan, { depth: null }))?.[1]);
  },
  validator: async (db) => {
    await db.run({ collMod: "b", validator: filter });
    const documents = Array.from({ length: 5 }, (_, n) => ({ _id: 10 + n, s: `s${2 * n}` }));
    await db.run({ insert: "b", documents });
    await assert.rejects(db.run({ insert: "b", documents: [{ _id: 20, s: "s1" }] }), /code: 121/);
    return (await db.find("b", { filter: { _id: { $gte: 10 } } })).length;
  },
  move: async (db) => {
    const index = { key: { s: 1 }, name: "s", partialFilterExpression: filter };
    await db.run({ createIndexes: "c", indexes: [index] });
    await db.run({ insert: "c", documents: [0, 1, 2, 3, 4].map((_id) => ({ _id, s: "s998" })) });
    await db.move("c", 1);
    return (await db.find("c")).length;
  },
  "change of the shard key": async (db) => {
    await db.divide("c", "k");
    const index = { key: { s: 1 }, name: "s", partialFilterExpression: filter };
    await db.run({ createIndexes: "c", indexes: [index] });
    const k = shardKeyValueFor(0);
    await db.run({ insert: "c", documents: [0, 1, 2, 3, 4].map((_id) => ({ _id, k, s: "s998" })) });
    const update = { q: { _id: 0 }, u: { $set: { k: shardKeyValueFor(1) } } };
    await db.run({ update: "c", updates: [update] });
    return (await db.find("c", { hint: "s" })).length;
  },
  view: async (db) => {
    await db.run({ create: "v", viewOn: "b", pipeline: [{ $match: filter }] });
    return (await db.find("v", {})).length;
  },
  updateOne: async (db) => {
    await db.run({ update: "b", updates: [{ q: filter, u: { $set: { s: "other" } } }] });
    return (await db.find("b", { filter })).length + 1;
  },
};

for (const [name, call] of Object.entries(calls)) {
  test(`a large filter on a divided bucket is compiled in steps: ${name}`, async (t) => {
    const db = await BucketShards.divided(t, 0);
    const documents = Array.from({ length: 10 }, (_, _id) => ({ _id, s: `s${_id}` }));
    await db.run({ insert: "b", documents });
    // A request can pause where it reads the clock.
    let [last, longestStep] = [cpuWorkMeter.done, 0];
    const { monotonic } = SimulatedClock.prototype;
    t.mock.method(SimulatedClock.prototype, "monotonic", function (this: SimulatedClock) {
      longestStep = Math.max(longestStep, cpuWorkMeter.done - last);
      last = cpuWorkMeter.done;
      return monotonic.call(this);
    });
    assert.equal(await call(db), 5);
    assert.ok(longestStep < 1_200_000, `${longestStep} units`);
  });
}
