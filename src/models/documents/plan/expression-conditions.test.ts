import assert from "node:assert/strict";
import { test } from "node:test";
import { openPlannerFixture } from "../../../../test/support/planned-bucket.ts";

test("a comparison in $expr uses an index, and still compares across types", async (t) => {
  const values = [{}, { a: null }, { a: Number.NaN }, { a: 1 }, { a: 2 }, { a: "x" }, { a: true }];
  const rows = values.map((fields, _id) => ({ _id, ...fields }));
  const { ids, cost } = await openPlannerFixture(t, [{ a: 1 }], rows);
  const cases = [
    [{ $eq: ["$a", { $add: [1, 1] }] }, [4]],
    [{ $gt: ["$a", 1] }, [4, 5, 6]],
    [{ $gt: [2, "$a"] }, [0, 1, 2, 3]],
    [{ $or: [{ $in: ["$a", [1, "x"]] }, { $eq: ["$_id", 0] }] }, [3, 5, 0]],
  ] as const;
  for (const [$expr, expected] of cases) {
    assert.deepEqual(await ids({ $expr }), expected);
    assert.equal((await cost({ $expr })).documents, expected.length);
  }
});
