import assert from "node:assert/strict";
import { test } from "node:test";
import {
  BucketShards,
  errorCodeOf,
  retryableWriteFields,
} from "../../../test/support/sharded-buckets.ts";
import { mongoErrorCodes } from "../../mql/mql-error.ts";

const ids = Array.from({ length: 1_100 }, (_, at) => at);

test("a bulk write of several slices keeps its order, errors and receipts", async (t) => {
  const db = await BucketShards.start(t);
  const count = async (query = {}) => Number((await db.run({ count: "b", query }))["n"]);
  const updates = ids.map((_id) => ({ q: { _id }, u: { $inc: { n: 1 } }, upsert: true }));

  await db.ask({ update: "b", updates: [...updates, { q: {}, unknown: 1 }] });
  assert.equal(await count(), 0);

  const command = { update: "b", updates, ...retryableWriteFields(1, 1) };
  assert.equal((await db.run(command))["n"], ids.length);
  assert.equal((await db.run(command))["n"], ids.length);
  assert.equal(await count({ n: 1 }), ids.length);

  await db.run({ update: "b", updates: [{ q: { _id: 1_050 }, u: { n: "text" } }] });
  assert.equal(errorCodeOf(await db.ask({ update: "b", updates })), mongoErrorCodes.TypeMismatch);
  assert.equal(await count({ n: 2 }), 1_050);

  const deletes = ids.map((_id) => ({ q: { _id }, limit: 1 }));
  assert.equal((await db.run({ delete: "b", deletes }))["n"], ids.length);
});
