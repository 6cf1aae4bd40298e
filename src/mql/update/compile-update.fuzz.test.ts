import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { bsonValues } from "../../../test/support/bson-values.ts";
import { validateBsonDocument, ElementCursor, readDocument } from "../../bson/read.ts";
import { isArray, isDocument } from "../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../bson/types.ts";
import { encodeDocument } from "../../bson/write.ts";
import { compileFilter } from "../filter/compile-filter.ts";
import { mongoCodeOf } from "../mql-error.ts";
import { compileUpdate } from "./compile-update.ts";
import type { ChangedDocument, UpdateDescription } from "./update.ts";

const names = fc.constantFrom("a", "b", "c", "0", "1");

function values(depth: number): fc.Arbitrary<BsonValue> {
  const scalars = fc.oneof(fc.integer({ min: -3, max: 3 }), fc.bigInt(-2n, 2n), bsonValues(0));
  if (depth === 0) return scalars;
  const inner = values(depth - 1);
  return fc.oneof(scalars, fc.array(inner, { maxLength: 4 }), documentsOf(inner));
}

function documentsOf(inner: fc.Arbitrary<BsonValue>): fc.Arbitrary<BsonDocument> {
  return fc.array(fc.tuple(names, inner), { maxLength: 5 }).map((fields) => new Map(fields));
}

const documents = documentsOf(values(2)).map((fields) => new Map([["_id", 1], ...fields]));
const paths = fc
  .tuple(names, fc.array(fc.oneof(names, fc.constant("$[]")), { maxLength: 2 }))
  .map(([first, others]) => [first, ...others].join("."));

const small = fc.integer({ min: -3, max: 3 });
const pushed = fc
  .record({
    $each: fc.array(values(1), { maxLength: 3 }),
    $position: fc.option(small, { nil: undefined }),
    $slice: fc.option(small, { nil: undefined }),
    $sort: fc.option(fc.constantFrom(1, -1), { nil: undefined }),
  })
  .map((clauses): BsonValue => {
    const given = Object.entries(clauses).filter(([, clause]) => clause !== undefined);
    return new Map(given as [string, BsonValue][]);
  });
const operators: readonly (readonly [string, fc.Arbitrary<BsonValue>])[] = [
  ["$set", values(2)],
  ["$unset", fc.constant("")],
  ["$inc", small],
  ["$mul", small],
  ["$min", values(1)],
  ["$max", values(1)],
  ["$push", fc.oneof(values(1), pushed)],
  ["$addToSet", values(1)],
  ["$pop", fc.constantFrom(1, -1)],
  ["$pull", values(0)],
  ["$pullAll", fc.array(values(0), { maxLength: 4 })],
  ["$rename", paths],
];

const steps = fc.oneof(
  ...operators.map(([operator, argument]) => fc.tuple(fc.constant(operator), paths, argument)),
);
const updates = fc.array(steps, { minLength: 1, maxLength: 3 }).map((all) => {
  const update = new Map<string, Map<string, BsonValue>>();
  for (const [operator, path, argument] of all) {
    update.set(operator, new Map([...(update.get(operator) ?? []), [path, argument]]));
  }
  return update;
});

const context = { now: 0, filter: compileFilter(new Map(), { now: 0 }) };

/** Returns undefined if the update is rejected or changes nothing. */
function changedBy(
  update: BsonDocument | BsonDocument[],
  document: Buffer,
): ChangedDocument | undefined {
  try {
    return compileUpdate(update, context).apply(document);
  } catch (error) {
    assert.notEqual(mongoCodeOf(error), undefined, String((error as Error).stack));
    return undefined;
  }
}

test("updates change only the named fields, and their description reports every change", () => {
  let changes = 0;
  fc.assert(
    fc.property(documents, updates, (before, update) => {
      const bytes = encodeDocument(before);
      const copy = Buffer.from(bytes);
      const changed = changedBy(update, bytes);
      assert.ok(bytes.equals(copy));
      if (changed === undefined) return;
      changes++;
      assert.equal(validateBsonDocument(changed.document), changed.document.length);
      assert.ok(changed.description !== undefined);
      const after = [...readDocument(changed.document)];
      assert.deepEqual([...described(before, changed.description)], after);

      const touched = new Set<string>();
      for (const fields of update.values()) {
        for (const [path, argument] of fields) {
          touched.add(path.split(".", 1)[0] as string);
          if (typeof argument === "string") touched.add(argument.split(".", 1)[0] as string);
        }
      }
      assert.deepEqual(elementsBut(touched, changed.document), elementsBut(touched, bytes));
    }),
    { numRuns: 10_000 },
  );
  assert.ok(changes > 1_000, `only ${changes} updates changed something`);
});

test("the description of a pipeline update reports every change", () => {
  fc.assert(
    fc.property(documents, documents, fc.boolean(), (before, wanted, isPadded) => {
      const padding: BsonDocument = new Map([["text", isPadded ? "x".repeat(300) : ""]]);
      const bytes = encodeDocument(new Map([...before, ...padding]));
      const literal = new Map([["$literal", new Map([...wanted, ...padding])]]);
      const changed = changedBy([new Map([["$replaceWith", literal]])], bytes);
      if (changed?.description === undefined) return;
      const after = described(readDocument(bytes), changed.description);
      assert.deepEqual(sorted(after), sorted(readDocument(changed.document)));
    }),
    { numRuns: 3_000 },
  );
});

/** Returns the bytes of all elements except the named fields. */
function elementsBut(left: ReadonlySet<string>, document: Buffer): readonly string[] {
  const all: string[] = [];
  const elements = new ElementCursor(document);
  while (elements.next()) {
    if (left.has(elements.name)) continue;
    all.push(document.toString("hex", elements.nameAt - 1, elements.end));
  }
  return all;
}

/** Applies a description to a document, as a change stream consumer would. */
function described(document: BsonDocument, description: UpdateDescription): BsonDocument {
  const { updatedFields, removedFields, truncatedArrays } = description;
  let result: BsonValue = document;
  for (const { field, newSize } of truncatedArrays) {
    const cut = (array: BsonValue): BsonValue => (array as BsonValue[]).slice(0, newSize);
    result = changedAt(result, field.split("."), cut);
  }
  for (const field of removedFields) result = changedAt(result, field.split("."), () => undefined);
  for (const [field, value] of updatedFields) {
    result = changedAt(result, field.split("."), () => value);
  }
  return result as BsonDocument;
}

function changedAt(
  value: BsonValue,
  [name = "", ...rest]: readonly string[],
  change: (value: BsonValue) => BsonValue | undefined,
): BsonValue {
  const inner = (old: BsonValue): BsonValue | undefined => {
    return rest.length === 0 ? change(old) : changedAt(old, rest, change);
  };
  if (isArray(value)) {
    const array = [...value];
    while (array.length < Number(name)) array.push(null);
    array[Number(name)] = inner(array[Number(name)] ?? null) as BsonValue;
    return array;
  }
  assert.ok(isDocument(value));
  const fields = new Map(value);
  const changed = inner(fields.get(name) ?? null);
  if (changed === undefined) fields.delete(name);
  else fields.set(name, changed);
  return fields;
}

/** Fields that a pipeline moved are reported as new, so field order is ignored. */
function sorted(value: BsonValue): BsonValue {
  if (isArray(value)) return value.map(sorted);
  if (!isDocument(value)) return value;
  const fields = [...value].map(([name, each]) => [name, sorted(each)] as const);
  return new Map(fields.toSorted(([a], [b]) => (a < b ? -1 : 1)));
}
