import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { dividedQueryChecker } from "../../../test/support/divided-queries.ts";

const byId = { $sort: { _id: 1 } };
const totals = { n: { $sum: "$n" }, mean: { $avg: "$n" }, a: { $count: {} } };
const extremes = { n: { $min: "$n" }, a: { $max: "$tags" }, none: { $avg: "$none" } };

test("random pipelines give the same documents in the same order", async (t) => {
  const compare = await dividedQueryChecker(t);
  const steps = fc.constantFrom<object[]>(
    [{ $match: { a: { $gt: 0 } } }],
    [{ $match: { tags: "y" } }],
    [{ $match: { a: 99 } }],
    [{ $set: { a: "$n" } }],
    [{ $project: { a: 1, tags: 1 } }],
    [{ $unwind: "$tags" }],
    [{ $sort: { a: -1 } }],
    [{ $sort: { tags: 1, n: -1 } }],
    [{ $skip: 3 }],
    [{ $limit: 7 }],
    [{ $count: "a" }],
    [{ $sortByCount: "$tags" }, byId],
    [{ $group: { _id: "$tags", ...totals } }, byId],
    [{ $group: { _id: { tags: "$tags" }, ...extremes } }, byId],
    [{ $group: { _id: "$a", n: { $first: "$n" }, tags: { $push: "$_id" } } }],
  );
  const pipelines = fc.array(steps, { maxLength: 5 });
  await fc.assert(fc.asyncProperty(pipelines, async (all) => void (await compare(all.flat()))));
});

test("filters, limits and groups reduce what the shards send", async (t) => {
  const compare = await dividedQueryChecker(t);
  assert.equal(await compare([{ $group: { _id: "$a", ...totals } }, byId]), 12);
  assert.equal(await compare([{ $unwind: "$tags" }, { $count: "n" }]), 3);
  assert.equal(await compare([{ $unwind: "$tags" }, { $match: { tags: "x" } }]), 10);
  assert.equal(await compare([{ $set: { b: "$n" } }, { $sort: { b: 1 } }, { $limit: 2 }]), 6);
});

test("searches keep their order and their scores", async (t) => {
  const compare = await dividedQueryChecker(t);
  const filter = { $text: { $search: "red" } };
  const score = { s: { $meta: "textScore" } };
  const vectors = { index: "v", path: "place", queryVector: [9.3, 0], limit: 4 };
  const queries = [
    { filter, sort: score, projection: score, limit: 4 },
    [{ $match: filter }, { $sort: score }, { $limit: 4 }, { $project: score }],
    { filter: { place: { $near: [9.3, 0] } }, projection: { a: 1 }, limit: 4 },
    [{ $vectorSearch: vectors }, { $project: { s: { $meta: "vectorSearchScore" } } }],
    [{ $geoNear: { near: [9.3, 0], distanceField: "d", maxDistance: 6 } }, { $limit: 4 }],
  ];
  for (const query of queries) assert.equal(await compare(query), 12);
});
