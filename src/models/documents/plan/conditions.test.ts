import assert from "node:assert/strict";
import { test } from "node:test";
import { filterConditions } from "../../../../test/support/planned-bucket.ts";

test("collectFilterConditions() lists conditions and choices, and reports whether they cover the filter", () => {
  const cases = [
    [{ a: 1, b: { $ne: 2 } }, "a b; 0 all"],
    [{ $or: [{ a: 1 }, { a: { $gt: 5 } }] }, "a; 0 all"],
    [{ $or: [{ a: 1, b: 1 }] }, "a b; 0 all"],
    [{ a: 1, $or: [{ b: 1 }, { c: 1 }] }, "a; 1 all"],
    [{ $nor: [{ a: 1 }, { b: 1 }] }, "a b; 0 all"],
    [{ a: { $elemMatch: { b: 1 } } }, "a.b; 0 part"],
    [{ a: { $elemMatch: { $elemMatch: { $gt: 1 } } } }, "; 0 part"],
    [{ a: { $size: 1 }, b: 1 }, "b; 0 part"],
  ] as const;
  for (const [filter, expected] of cases) {
    const { all, choices, areAll } = filterConditions(filter);
    const paths = all.map(({ path }) => path).join(" ");
    assert.equal(`${paths}; ${choices.length} ${areAll ? "all" : "part"}`, expected);
  }
});
