import assert from "node:assert/strict";
import { test } from "node:test";
import { numberedDocuments } from "../../../../test/support/documents-database.ts";
import { documentOf } from "../../../../test/support/documents-fixture.ts";
import { openPlannerFixture } from "../../../../test/support/planned-bucket.ts";
import { BsonDate } from "../../../bson/types.ts";
import { parseFilter } from "../../../mql/filter/parse-filter.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { choosePlan } from "./choose-plan.ts";
import { scanAccessPath } from "./read-entries.ts";

test("a scan seeks past entries that fail the bounds of a later field, in both directions", async (t) => {
  const rows = numberedDocuments(1_000, (id) => ({ a: id % 5, b: Math.floor(id / 5) }));
  const { ids, cost } = await openPlannerFixture(t, [{ a: 1, b: -1 }], rows);
  const filter = { a: { $gt: 1 }, b: 100 };
  assert.deepEqual(await ids(filter, { a: 1 }), [502, 503, 504]);
  assert.deepEqual(await ids(filter, { a: -1 }), [504, 503, 502]);
  for (const a of [1, -1]) assert.ok((await cost(filter, { a })).keys < 70);
});

test("a descending key that ends with ff can be followed by another field", async (t) => {
  const at = new BsonDate(255);
  const { ids } = await openPlannerFixture(t, [{ at: -1, b: 1 }], [{ _id: 0, at, b: 1 }]);
  assert.deepEqual(await ids({ at, b: 1 }), [0]);
});

test("a scan seeks past entries whose value fails a predicate, in both directions", async (t) => {
  const rows = numberedDocuments(1_000, (id) => ({ a: id < 3 ? 2 * id + 1 : 2 * (id % 4) }));
  const filter = { a: { $mod: [2, 1] } };
  for (const direction of [1, -1]) {
    const { ids, cost } = await openPlannerFixture(t, [{ a: direction }], rows);
    assert.deepEqual(await ids(filter, { a: 1 }), [0, 1, 2]);
    assert.deepEqual(await ids(filter, { a: -1 }), [2, 1, 0]);
    for (const a of [1, -1]) assert.ok((await cost(filter, { a })).keys < 70);
  }
});

const evenNumbers = Array.from({ length: 2_000 }, (_, n) => 2 * n);

test("a long $in skips the values before the next entry, unless its reads are tracked", async (t) => {
  const rows = numberedDocuments(10, (id) => ({ a: 301 * id }));
  const { bucket, session } = await openPlannerFixture(t, [{ a: 1 }], rows);
  const filter = parseFilter(documentOf({ a: { $in: evenNumbers } }));
  const { read } = choosePlan({ bucket, filter, collation: undefined });
  assert.ok(read.kind === "path");
  const countCursors = (order: "reverse" | undefined, tracksReads: boolean): number => {
    const view: ReadView = session.view();
    const range = t.mock.method(view, "range");
    const reading = { view, bucketId: bucket.id, counts: { keys: 0, documents: 0 }, tracksReads };
    const entries = [...scanAccessPath({ ...read.path, order }, reading)];
    assert.equal(entries.filter((entry) => entry !== undefined).length, 5);
    range.mock.restore();
    return range.mock.callCount();
  };
  assert.ok(countCursors(undefined, false) < 50);
  assert.ok(countCursors("reverse", false) < 50);
  assert.equal(countCursors(undefined, true), evenNumbers.length);
});

test("a scan that skips ranges finds every entry, also among deleted ones", async (t) => {
  const valueOf = (id: number): number => Math.floor(id ** 2 / 5) - 3;
  const rows = numberedDocuments(150, (id) => ({ a: valueOf(id), b: id % 3, isGone: id % 7 < 2 }));
  const wanted = rows.filter(({ a, b, isGone }) => {
    return evenNumbers.includes(a as number) && b !== 0 && isGone === false;
  });
  const values = wanted.map(({ _id }) => _id);
  for (const direction of [1, -1]) {
    const { ids, remove, session } = await openPlannerFixture(t, [{ a: direction, b: 1 }], rows);
    await remove({ isGone: true });
    await session.settled();
    const filter = { a: { $in: evenNumbers }, b: { $gt: 0 } };
    assert.deepEqual(await ids(filter, { a: 1 }, 100), values);
    assert.deepEqual(await ids(filter, { a: -1 }, 100), values.toReversed());
  }
});
