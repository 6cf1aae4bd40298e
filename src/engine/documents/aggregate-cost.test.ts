/** Tests that common pipelines read only the documents that they need. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { numberedDocuments } from "../../../test/support/documents-database.ts";
import { openPlannerFixture } from "../../../test/support/planned-bucket.ts";

type Plain = Readonly<Record<string, unknown>>;

/** Returns a function that runs a pipeline, and returns its results and the documents examined. */
async function fixture(t: TestContext) {
  const rows = numberedDocuments(300, (id) => ({ device: id % 3, at: id, next: `${id + 1}` }));
  const keys = [{ at: 1 }, { device: 1, at: -1 }];
  const { aggregate, documents } = await openPlannerFixture(t, keys, rows);
  const { examined } = documents.shardParts.parts.use;
  return async (...stages: Plain[]) => {
    const before = examined.documents;
    return [await aggregate(...stages), examined.documents - before];
  };
}

const joinedIds = { $project: { ids: "$joined._id" } };

test("$lookup uses an index for a key that is computed from its variables", async (t) => {
  const run = await fixture(t);
  const pipeline = [{ $match: { $expr: { $eq: ["$_id", { $toInt: "$$next" }] } } }];
  const $lookup = { from: "b", let: { next: "$next" }, pipeline, as: "joined" };
  const found = await run({ $match: { _id: 7 } }, { $lookup }, joinedIds);
  assert.deepEqual(found, [[{ _id: 7, ids: [8] }], 2]);
});

test("$sort and $limit run before a $lookup, unless they sort by its result", async (t) => {
  const run = await fixture(t);
  const $lookup = { from: "b", localField: "device", foreignField: "_id", as: "joined" };
  const page = ($sort: Plain) =>
    run({ $lookup }, { $sort }, { $skip: 1 }, { $limit: 1 }, joinedIds);
  assert.deepEqual(await page({ at: -1 }), [[{ _id: 298, ids: [1] }], 2]);
  assert.deepEqual((await page({ "joined._id": -1, at: 1 }))[0], [{ _id: 5, ids: [2] }]);
});

test("$group with only $first or only $last reads one document of each group", async (t) => {
  const run = await fixture(t);
  const ends = async (direction: number, fields: Plain) => {
    const $sort = { device: direction, at: -direction };
    const all = { $group: { _id: null, at: { $push: "$at" } } };
    return run({ $sort }, { $group: { _id: "$device", ...fields } }, { $sort: { _id: 1 } }, all);
  };
  const [oldest, newest] = [0, 297].map((at) => [{ _id: null, at: [at, at + 1, at + 2] }]);
  assert.deepEqual(await ends(1, { at: { $first: "$at" } }), [newest, 3]);
  assert.deepEqual(await ends(-1, { at: { $first: "$at" } }), [oldest, 3]);
  assert.deepEqual(await ends(1, { at: { $last: "$at" } }), [oldest, 3]);
  assert.deepEqual(await ends(1, { at: { $first: "$at" }, n: { $sum: 1 } }), [newest, 300]);
});
