/** Random commands must get the same replies from moving and divided buckets as from one shard. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "../../src/base/assert.ts";
import { SeededRandom } from "../../src/ports/seeded-random.ts";
import { mongoCommandRunner } from "../support/mongo-fixture.ts";
import { BucketShards } from "../support/sharded-buckets.ts";
import type { PlainDocument } from "../support/sharded-buckets.ts";
import { seeds } from "../support/torture.ts";

const STEPS = 250;
const lookup = { from: "c", localField: "n", foreignField: "k", as: "joined" };
const byId = { $sort: { _id: 1 } };
const sums = { n: { $sum: "$n" }, mean: { $avg: "$n" }, top: { $max: "$tags" } };
const graph = { from: "c", startWith: "$k", connectFromField: "n", connectToField: "_id" };
const joinedIds = { $set: { joined: { $sortArray: { input: "$joined._id", sortBy: 1 } } } };
const pipelines: readonly PlainDocument[][] = [
  [{ $group: { _id: "$k", ...sums } }, byId],
  [{ $unwind: "$tags" }, { $sortByCount: "$tags" }, byId],
  [byId, { $group: { _id: "$n", ids: { $push: "$_id" } } }, byId],
  [{ $lookup: lookup }, joinedIds, byId],
  [{ $lookup: { ...lookup, from: "view" } }, joinedIds, byId],
  [{ $lookup: { ...lookup, pipeline: [byId, { $limit: 2 }] } }, byId, { $limit: 3 }],
  [byId, { $limit: 3 }, { $graphLookup: { ...graph, as: "joined" } }, joinedIds],
  [byId, { $unionWith: { coll: "view", pipeline: [byId] } }],
  [{ $facet: { count: [{ $count: "n" }], some: [byId, { $skip: 2 }, { $limit: 2 }] } }],
  [{ $project: { n: 1 } }, { $merge: "merged" }],
];

function randomCommand(random: SeededRandom): PlainDocument {
  const pick = <T>(items: readonly T[]): T => items[random.below(items.length)] as T;
  const small = () => random.below(8);
  const flag = () => random.below(2) === 0;
  const keyed = (_id = random.below(120)) => ({ _id, k: random.below(4) ? _id % 8 : small() });
  const bucket = pick(["b", "b", "c"]);
  const source = pick(["b", "b", "c", "view", "merged"]);
  const narrow = [keyed(), { _id: random.below(120) }, { k: small(), n: small() }];
  const wide = [{}, { k: { $in: [small(), small()] } }, { n: { $gt: small() } }, { tags: small() }];
  const q = pick([...narrow, ...wide]);
  const sort = { [pick(["n", "k", "tags"])]: -1, _id: 1 };
  const u = pick([{ $inc: { n: 1 } }, { $set: { n: small() } }, { $addToSet: { tags: small() } }]);
  const documents = Array.from({ length: 1 + small() }, () => ({ ...keyed(), n: small() }));
  const page = { skip: random.below(3), limit: small() };
  const field = pick(["n", "k", "tags"]);
  const projection = pick([{}, { n: 1 }, { _id: 0, k: 1 }]);
  const newKey = pick([{ $set: { k: small() } }, { k: small(), n: 0 }]);
  const pipeline = [{ $match: q }, ...pick(pipelines)];
  return pick<PlainDocument>([
    { insert: bucket, documents },
    { insert: bucket, documents, ordered: false },
    {
      update: bucket,
      updates: [
        { q, u, multi: true },
        { q: keyed(), u, upsert: flag() },
      ],
    },
    { update: bucket, updates: [{ q: { _id: small() }, u: newKey, upsert: true }] },
    { delete: bucket, deletes: [{ q: pick(narrow), limit: 0 }] },
    { findAndModify: bucket, query: q, sort, ...pick([{ update: u }, { remove: true }]) },
    { find: source, filter: q, sort, projection, ...page, batchSize: 1_000 },
    { count: source, query: q, ...page },
    { distinct: source, key: field, query: q },
    { aggregate: source, pipeline, cursor: { batchSize: 1_000 } },
    { aggregate: bucket, pipeline, cursor: { batchSize: 1_000 } },
    pick<PlainDocument>([
      { createIndexes: bucket, indexes: [{ key: { [field]: 1 }, name: field }] },
      { dropIndexes: bucket, index: field },
      { validate: bucket },
      { find: bucket, filter: { n: { $wrong: 1 } } },
    ]),
  ]);
}

function comparable(answer: PlainDocument): PlainDocument {
  return { ...answer, $clusterTime: 0, operationTime: 0, uuid: 0 };
}

for (const seed of seeds(2, 40)) {
  test(`buckets on three shards behave as on one, seed ${seed}`, async (t) => {
    const one = await mongoCommandRunner(t);
    const db = await BucketShards.start(t, { seed });
    const random = new SeededRandom(seed);
    const compare = async (command: PlainDocument): Promise<void> => {
      const expected = comparable(await one({ ...command, $db: "global" }));
      const got = comparable(await db.ask(command, random.below(3)));
      assert.deepEqual({ command, ...got }, { command, ...expected });
    };
    for (const create of ["b", "c", "merged"]) await compare({ create });
    await compare({ create: "view", viewOn: "b", pipeline: [{ $match: { n: { $gt: 1 } } }] });
    await db.divide("merged");
    for (let step = 0; step < STEPS; step++) {
      const to = must([0, 1, 2, "_id", "_id", "k", "k"][random.below(7)]);
      if (step % 15 === 0) await db.move(step % 2 === 0 ? "b" : "c", to);
      await compare(randomCommand(random));
    }
    for (const find of ["b", "c", "merged"]) await compare({ find, batchSize: 1_000 });
  });
}
