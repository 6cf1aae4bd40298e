import assert from "node:assert/strict";
import { test } from "node:test";
import { documentOf } from "../../../../test/support/documents-fixture.ts";
import { filterConditions } from "../../../../test/support/planned-bucket.ts";
import { impliesPartialFilter } from "./implies.ts";

test("impliesPartialFilter() holds only if every document that matches is in the partial index", () => {
  const cases = [
    [{ a: 6 }, { a: { $gt: 5 } }, true],
    [{ a: { $gte: 5 } }, { a: { $gt: 5 } }, false],
    [{ a: Number.NaN }, { a: { $lt: 5 } }, false],
    [{ a: { $ne: null } }, { a: { $exists: true } }, true],
    [{ a: { $ne: 1 } }, { a: { $exists: true } }, false],
    [{ a: { $in: [1, 2] } }, { a: { $in: [1, 2, 3] } }, true],
    [{ a: 1 }, { a: { $type: "number" } }, true],
    [{ a: 1 }, { a: { $type: "int" } }, false],
    [{ b: 1 }, { $or: [{ a: 1 }, { b: 1 }] }, true],
    [{ $or: [{ $and: [{ a: { $exists: true } }] }, { a: 1 }] }, { a: { $exists: true } }, true],
    [{ $or: [{ a: { $gt: 6, $lt: 9 } }, { a: 20 }] }, { a: { $gt: 5 } }, true],
    [{ $or: [{ a: { $gt: 4, $lt: 9 } }, { a: 20 }] }, { a: { $gt: 5 } }, false],
  ] as const;
  for (const [query, partial, expected] of cases) {
    const shown = JSON.stringify([query, partial]);
    assert.equal(
      impliesPartialFilter(filterConditions(query), documentOf(partial), {}),
      expected,
      shown,
    );
  }
  const text = { a: "x" };
  assert.equal(
    impliesPartialFilter(filterConditions(text), documentOf(text), { skipsText: true }),
    false,
  );
});
