import assert from "node:assert/strict";
import { test } from "node:test";
import { documentOf } from "../../../test/support/documents-fixture.ts";
import { withoutRandomConditions } from "./random-conditions.ts";

const half = { $lt: [{ $rand: {} }, 0.5] };
const isNew = { $eq: ["$state", "new"] };

test("withoutRandomConditions() keeps every condition that a match must still meet", () => {
  const cases = [
    [{ a: 1, $sampleRate: 0.5 }, { a: 1 }],
    [{ $expr: half }, { $expr: true }],
    [{ $expr: { $and: [isNew, half] } }, { $expr: { $and: [isNew, true] } }],
    [{ $expr: { $not: [{ $and: [isNew, half] }] } }, { $expr: true }],
    [{ $or: [{ a: 1, $sampleRate: 0.5 }, { b: 1 }] }, { $or: [{ a: 1 }, { b: 1 }] }],
    [{ $nor: [{ a: 1, $sampleRate: 0.5 }, { b: 1 }] }, { $nor: [{ b: 1 }] }],
    [{ $and: [{ $nor: [{ $expr: half }] }, { b: 1 }] }, { $and: [{}, { b: 1 }] }],
  ] as const;
  for (const [filter, wanted] of cases)
    assert.deepEqual(withoutRandomConditions(documentOf(filter)), documentOf(wanted));
});

test("withoutRandomConditions() returns a filter without them as it is", () => {
  const filters = [
    { $or: [{ a: 1 }, { $expr: isNew }] },
    { a: { $eq: { $rand: {} } } },
    { $expr: { $eq: ["$a", { $literal: { $rand: {} } }] } },
    { $and: 5, $or: [5] },
  ].map((filter) => documentOf(filter));
  for (const filter of filters) assert.equal(withoutRandomConditions(filter), filter);
});
