import assert from "node:assert/strict";
import { test } from "node:test";
import { documentOf, encodeObject } from "../../../test/support/documents-fixture.ts";
import { must } from "../../base/assert.ts";
import { encodeDocument } from "../../bson/write.ts";
import { compileFilter } from "../filter/compile-filter.ts";
import { compileOperatorUpdate } from "./operator-update.ts";

const numbers = Array.from({ length: 12_000 }, (_, at) => (at * 7) % 12_000);
const items = numbers.map((k) => ({ k }));
const paths = Object.fromEntries(numbers.slice(0, 20).map((_, at) => [`a.${11_990 + at}`, 0]));

const cases = [
  ["$pop", numbers, { $pop: { a: 1 } }, numbers.slice(0, -1)],
  ["$pull", items, { $pull: { a: { k: 7 } } }, items.toSpliced(1, 1)],
  ["$pullAll", numbers, { $pullAll: { a: [0, 7] } }, numbers.slice(2)],
  ["$addToSet", numbers, { $addToSet: { a: { $each: [7, -1] } } }, [...numbers, -1]],
  [
    "$sort",
    items,
    { $push: { a: { $each: [], $sort: { k: -1 } } } },
    items.toSorted((a, b) => b.k - a.k),
  ],
  ["$[]", [numbers, [1]], { $inc: { "a.$[].$[]": 1 } }, [numbers.map((k) => k + 1), [2]]],
  [
    "$[e]",
    items,
    { $max: { "a.$[e].k": 5_000 } },
    numbers.map((k) => ({ k: k > 99 ? Math.max(k, 5_000) : k })),
  ],
  ["$set", numbers, { $set: paths }, [...numbers.slice(0, -10), ...Object.values(paths)]],
] as const;

for (const [name, before, update, after] of cases) {
  test(`${name} pauses in a long array`, () => {
    const arrayFilters = name === "$[e]" ? [documentOf({ "e.k": { $gt: 99 } })] : [];
    const context = { now: 0, filter: compileFilter(new Map(), { now: 0 }), arrayFilters };
    const { applyInSteps } = compileOperatorUpdate(documentOf(update), context);
    const steps = must(applyInSteps)(encodeObject({ a: before, z: 1 }));
    let pauses = 0;
    let step = steps.next();
    for (; step.done !== true; step = steps.next()) pauses++;
    assert.ok(pauses >= 2, `${pauses} pauses`);
    const { document, description } = must(step.value);
    assert.ok(document.equals(encodeObject({ a: after, z: 1 })));
    const described =
      name === "$set" ? paths : name === "$addToSet" ? { "a.12000": -1 } : { a: after };
    assert.ok(encodeDocument(must(description).updatedFields).equals(encodeObject(described)));
  });
}
