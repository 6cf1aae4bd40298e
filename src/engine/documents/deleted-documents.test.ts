import assert from "node:assert/strict";
import { test } from "node:test";
import { documentsDatabase } from "../../../test/support/documents-database.ts";
import { SCAN_TOMBSTONES_MAX, TombstoneLimitedScan } from "../../store/tombstone-limited-scan.ts";

const GAP = SCAN_TOMBSTONES_MAX + 10;
const kept = [GAP, GAP + 1].map((n) => ({ _id: n, n }));

for (const sort of [{ _id: 1 }, { _id: -1 }, { n: 1 }, { n: -1 }]) {
  test(`a query sorted by ${JSON.stringify(sort)} stops among deleted rows, and continues`, async (t) => {
    const db = await documentsDatabase();
    t.after(() => db.engine.close());
    await db.engine.bucket("b").createIndex({ n: 1 });
    await db.insert(...Array.from({ length: 2 * GAP + 2 }, (_, n) => ({ _id: n, n })));
    await db.remove({ _id: { $nin: [GAP, GAP + 1] } });
    const { mock } = t.mock.method(TombstoneLimitedScan.prototype, "rows");
    const found = await db.aggregate({ $match: { n: { $gte: 0 } } }, { $sort: sort });
    assert.deepEqual(found, Object.values(sort)[0] === 1 ? kept : kept.toReversed());
    assert.ok(mock.callCount() >= 3);
  });
}

test("a transaction conflicts only with the rows that it read across deleted rows", async (t) => {
  for (const _id of [5, GAP - 1, GAP + 100]) {
    const db = await documentsDatabase();
    t.after(() => db.engine.close());
    await db.insert(...Array.from({ length: GAP + 2 }, (_, n) => ({ _id: n })));
    await db.remove({ _id: { $lt: GAP } });
    await db.session.settled();
    await db.session.begin();
    assert.deepEqual(await db.aggregate({ $sort: { _id: 1 } }, { $limit: 1 }), [{ _id: GAP }]);
    await db.insert({ _id: "own" });
    await db.engine.bucket("b").insertOne({ _id });
    const commit = async () => db.session.commit(db.session.transaction ?? assert.fail());
    await (_id < GAP ? assert.rejects(commit, { code: "CONFLICT" }) : commit());
  }
});
