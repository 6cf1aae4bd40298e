import assert from "node:assert/strict";
import { test } from "node:test";
import { numbered } from "../../../../test/support/documents-database.ts";
import { plannedBucket } from "../../../../test/support/planned-bucket.ts";

test("each branch of an $or is planned with the conditions around it", async (t) => {
  const rows = numbered(600, (id) => ({ tenant: id % 3, name: id % 50, mail: id % 100 }));
  const { cost } = await plannedBucket(t, [{ tenant: 1, name: 1 }, { tenant: 1, mail: 1 }], rows);
  const two = await cost({ tenant: 1, $or: [{ name: 7 }, { mail: 8 }] });
  assert.deepEqual([two.returned, two.documents], [6, 6]);
  const pairs = numbered(300, () => ({})).map((_, at) => ({ tenant: 0, mail: at + 90 }));
  const many = await cost({ $or: pairs });
  assert.deepEqual([many.returned, many.documents], [20, 20]);
});
