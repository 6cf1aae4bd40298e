import assert from "node:assert/strict";
import { test } from "node:test";
import { numberedDocuments } from "../../../test/support/documents-database.ts";
import { drainCursor, documentOf } from "../../../test/support/documents-fixture.ts";
import { openPlannerFixture } from "../../../test/support/planned-bucket.ts";
import { InMemoryCursor } from "./equality-lookup.ts";

test("a selective equality is read at once, and the other conditions are checked", async (t) => {
  const rows = numberedDocuments(20, (id) => ({
    pair: Math.floor(id / 2),
    odd: id % 2,
    name: `n${id}`,
  }));
  const { cursor } = await openPlannerFixture(t, [{ odd: 1 }, { pair: -1 }], rows);
  const projection = documentOf({ _id: 1 });
  const cases = [
    [{ odd: 1, pair: 3 }, {}, true, [7]],
    [{ $and: [{ pair: 3 }, { name: { $ne: "n7" } }] }, { maxTimeMs: 1_000 }, true, [6]],
    [{ pair: 3, name: { $ne: "x" } }, { limit: 1 }, false, [6]],
    [{ _id: 7, odd: 0 }, {}, true, []],
    [{ pair: 3, name: { $ne: "x" } }, { skip: 1 }, false, [7]],
    [{ odd: 1, name: "n3" }, {}, false, [3]],
    [{ pair: 3, $expr: { $eq: ["$odd", 0] } }, {}, false, [6]],
  ] as const;
  for (const [filter, more, isListed, ids] of cases) {
    const found = cursor({ filter: documentOf(filter), projection, ...more });
    assert.equal(found instanceof InMemoryCursor, isListed, JSON.stringify(filter));
    assert.deepEqual(
      await drainCursor(found, 1),
      ids.map((_id) => ({ _id })),
    );
  }
});
