import assert from "node:assert/strict";
import { test } from "node:test";
import { dividedQueryChecker } from "../../../test/support/divided-queries.ts";

test("the shards filter and limit, and a projection does not disturb the order", async (t) => {
  const compare = await dividedQueryChecker(t);
  assert.equal(await compare({ sort: { n: -1 }, projection: { a: 1 }, skip: 1, limit: 2 }), 9);
  assert.equal(await compare({ sort: { $natural: -1 }, projection: { _id: 0 }, limit: 2 }), 6);
  assert.equal(await compare({ filter: { tags: "x" }, projection: { "tags.$": 1 } }), 10);
});
