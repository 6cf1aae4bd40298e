import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { documentOf, encodeObject } from "../../../test/support/documents-fixture.ts";
import { Double } from "../../bson/types.ts";
import { compileFilter } from "../filter/compile-filter.ts";
import { makeCollation } from "../make-collation.ts";
import { ShardKey } from "./shard-key.ts";

type Fields = Record<string, unknown>;
const keyOf = (spec: Fields) => new ShardKey(documentOf(spec));
const key = keyOf({ a: "hashed", "b.c": 1 });

test("a document that matches is in one of the filter's slots", () => {
  const value = fc.constantFrom<unknown>(null, 1, 1n, new Double(1), "x", "X", { d: "x" });
  const condition = fc.oneof(
    value,
    fc.array(value, { maxLength: 4 }).map(($in) => ({ $in })),
    value.map(($ne) => ({ $ne })),
  );
  const both = fc.tuple(condition, condition).map(([a, c]) => ({ a, "b.c": c }));
  const joined = fc.tuple(fc.constantFrom("$and", "$or", "$nor"), both, both);
  const filters = fc.oneof(
    both,
    joined.map(([operator, ...parts]) => ({ [operator]: parts })),
  );
  const values = [null, 1, 1n, "x", "X", { d: "X" }];
  const rows = values.flatMap((a) => [{}, { a, b: 1 }, ...values.map((c) => ({ a, b: { c } }))]);
  const caseless = makeCollation(documentOf({ locale: "en", strength: 2 }));
  fc.assert(
    fc.property(filters, fc.constantFrom(undefined, caseless), (given, collation) => {
      const { node, matches } = compileFilter(documentOf(given), { now: 0, collation });
      const slots = key.slotsOf(node, collation);
      const matching = rows.map(encodeObject).filter((row) => matches(row));
      return matching.every((row) => slots?.has(key.slotOf(row)) !== false);
    }),
  );
});

test("only a filter on the whole shard key is routed to specific slots", () => {
  const sizeOf = (filter: Fields) => {
    return key.slotsOf(compileFilter(documentOf(filter), { now: 0 }).node)?.size;
  };
  assert.equal(sizeOf({ a: 1, "b.c": "x", other: { $gt: 1 } }), 1);
  assert.equal(sizeOf({ $or: [{ a: 1 }, { a: 2 }], "b.c": { $in: [1, 2] } }), 4);
  assert.equal(sizeOf({ a: 1 }), undefined);
});

test("consecutive ids are spread evenly", () => {
  const byId = keyOf({ _id: 1 });
  const slots = Array.from({ length: 1000 }, (_, _id) => byId.slotOf(encodeObject({ _id })));
  const quarters = [0, 1, 2, 3].map((n) => slots.filter((slot) => slot >> 12 === n).length);
  assert.ok(Math.min(...quarters) > 220, String(quarters));
});

test("bad keys, arrays and unique indexes on other fields are refused", () => {
  for (const spec of [{}, { a: -1 }]) assert.throws(() => keyOf(spec), /Invalid shard key/);
  assert.throws(() => key.slotOf(encodeObject({ a: 1, b: [{ c: 1 }] })), /Field b is an array/);
  key.checkUnique({ key: documentOf({ a: -1, "b.c": 1, d: 1 }) });
  const other = { key: documentOf({ a: 1, d: 1 }) };
  assert.throws(() => key.checkUnique(other), /must begin with the shard key/);
});
