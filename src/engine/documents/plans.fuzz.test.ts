import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { encodeOrderedKey } from "../../bson/ordered-key.ts";
import { readDocument } from "../../bson/read.ts";
import { BsonDate } from "../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../bson/types.ts";
import { encodeDocument } from "../../bson/write.ts";
import { isCronosError } from "../../base/errors.ts";
import { compileSort } from "../../mql/compile-sort.ts";
import { memoryEngine } from "../../../test/support/memory-engine.ts";
import { documentOf } from "../../../test/support/documents-fixture.ts";
import { rounds } from "../../../test/support/torture.ts";
import type { IndexRequest } from "./documents-api.ts";

const names = fc.constantFrom("a", "b", "c");
const scalars: fc.Arbitrary<BsonValue> = fc.oneof(
  { arbitrary: fc.constantFrom<BsonValue[]>(0, 1, 2, 3, "x", "y", "Y", null, true), weight: 12 },
  // The keys of these values end in 0xff, which has no successor byte.
  { arbitrary: fc.constantFrom(new BsonDate(255), new BsonDate(511), Number.NaN), weight: 1 },
  // These values are so long that the end of their keys is replaced by a hash.
  { arbitrary: fc.constantFrom("a", "b", "").map((end) => `x${"y".repeat(960)}${end}`), weight: 1 },
);
const lists = fc.array(scalars, { maxLength: 2 });
const innerValues = fc.oneof(scalars, scalars, lists);
const inner = fc.dictionary(names, innerValues, { maxKeys: 2 }).map(documentOf);
const values: fc.Arbitrary<BsonValue> = fc.oneof(
  { arbitrary: scalars, weight: 5 },
  { arbitrary: inner, weight: 1 },
  { arbitrary: fc.array(fc.oneof(scalars, inner, lists), { maxLength: 3 }), weight: 2 },
);
// A single array makes an index multikey and changes its plans, so some buckets have no arrays.
const documents = fc.constantFrom(values, scalars).chain((each) => {
  const size = { minLength: 5, maxLength: 80, size: "max" } as const;
  return fc.array(fc.dictionary(names, each, { maxKeys: 3 }), size);
});

const paths = fc.constantFrom("a", "b", "c", "a.a", "a.b", "b.c", "a.0", "_id");
const directions = fc.constantFrom(1, -1);
const keys = fc
  .uniqueArray(fc.tuple(paths, directions), {
    minLength: 1,
    maxLength: 3,
    selector: ([path]) => path,
  })
  .map((fields) => new Map(fields) as BsonDocument);

const indexes: fc.Arbitrary<IndexRequest> = fc.record({
  key: keys,
  isSparse: fc.boolean(),
  partialFilter: fc.constantFrom(
    undefined,
    undefined,
    documentOf({ a: { $gt: 0 } }),
    documentOf({ b: { $exists: true } }),
    documentOf({ b: { $type: "number" } }),
    documentOf({ $or: [{ a: { $in: [1, "x"] } }, { c: { $lte: 2 } }] }),
  ),
});

const comparisons = fc.oneof(
  scalars.map((value) => documentOf({ $eq: value })),
  fc
    .tuple(fc.constantFrom("$gt", "$gte", "$lt", "$lte", "$ne"), scalars)
    .map(([operator, value]) => documentOf({ [operator]: value })),
  fc.array(scalars, { maxLength: 3 }).map((list) => documentOf({ $in: list })),
  fc.array(scalars, { maxLength: 2 }).map((list) => documentOf({ $nin: list })),
  fc.boolean().map((value) => documentOf({ $exists: value })),
  fc.constantFrom(1, 2).map((value) => documentOf({ $gte: value, $lt: value + 1 })),
  fc.constant(documentOf({ $elemMatch: { $gt: 0, $lt: 3 } })),
  fc.constant(documentOf({ $elemMatch: { a: 1 } })),
  fc.constant(documentOf({ $type: "string" })),
  fc.constant(documentOf({ $regex: "^x" })),
  fc.constant(documentOf({ $not: { $gt: 1 } })),
  fc
    .constantFrom(
      { $elemMatch: { a: { $gt: 0, $lt: 3 } } },
      { $elemMatch: { a: { $ne: 1 }, b: 2 } },
      { $elemMatch: { $or: [{ a: null }, { b: 2 }] } },
      { $elemMatch: { $elemMatch: { $gte: 1 } } },
      { $elemMatch: { $ne: null } },
      { $not: { $gte: 1, $lte: 2 } },
      { $not: { $regex: "y" } },
      { $regex: "y", $options: "i" },
      { $mod: [2, 1] },
      { $all: [1, 2] },
      { $eq: [] },
      { $ne: [1] },
    )
    .map(documentOf),
);
const expressions = fc
  .tuple(fc.constantFrom("$eq", "$gt", "$gte", "$lt", "$lte"), paths, scalars, fc.boolean())
  .map(([operator, path, value, isExchanged]) => {
    const operands = isExchanged ? [value, `$${path}`] : [`$${path}`, value];
    return documentOf({ $expr: { [operator]: operands } });
  });
const conditions = fc.oneof(
  expressions,
  fc.tuple(paths, fc.oneof(scalars, comparisons)).map((field) => new Map([field]) as BsonDocument),
  fc
    .dictionary(fc.constantFrom("a", "b", "c"), fc.oneof(scalars, comparisons), { maxKeys: 2 })
    .map((fields) => new Map(Object.entries(fields)) as BsonDocument),
);
const joined = (parts: fc.Arbitrary<BsonDocument>): fc.Arbitrary<BsonDocument> => {
  const operators = fc.constantFrom("$or", "$or", "$and", "$and", "$nor");
  const list = fc.array(parts, { minLength: 1, maxLength: 3 });
  return fc.oneof(
    parts,
    fc.tuple(operators, list).map((field) => new Map([field])),
  );
};
const filters = joined(joined(conditions));

const requests = fc.record({
  filter: filters,
  sort: fc.option(keys, { nil: undefined }),
  path: paths,
  skip: fc.constantFrom(0, 0, 2),
  limit: fc.constantFrom(undefined, undefined, 1, 4),
});

const isRefused = (error: unknown): boolean => isCronosError(error, "INVALID_ARGUMENT");

test("queries with indexes have the results of a plain scan, in order", async () => {
  const run = fc.asyncProperty(
    documents,
    fc.array(indexes, { maxLength: 5, size: "max" }),
    fc.array(requests, { minLength: 1, maxLength: 6 }),
    fc.boolean(),
    async (given, wanted, queries, isIndexedFirst) => {
      const { engine } = await memoryEngine();
      const session = engine.openSession();
      const add = (): void => {
        for (const index of wanted) {
          try {
            void engine.documents.createIndexes(session.context, "b", [index]);
          } catch (error) {
            // Some random indexes are invalid: parallel arrays, a partial filter with "sparse", or
            // a repeated key.
            if (!isRefused(error) && !isCronosError(error, "ALREADY_EXISTS")) throw error;
          }
        }
      };
      if (isIndexedFirst) add();
      const rows = given.map((fields, at) => {
        return encodeDocument(new Map([["_id", at], ...Object.entries(fields)]) as BsonDocument);
      });
      await engine.documents.insert(session.context, {
        bucket: "b",
        documents: rows,
        isOrdered: false,
      });
      if (!isIndexedFirst) add();
      for (const { sort, path, ...query } of queries) {
        const read = async (hint?: BsonDocument): Promise<readonly Buffer[]> => {
          const request = { bucket: "b", ...query, sort, hint };
          const cursor = await engine.documents.find(session.context, request);
          return await cursor.next(1_000, 1_000_000);
        };
        const expected = await read(documentOf({ $natural: 1 })).catch((error: unknown) => {
          // A sort by two array fields is invalid.
          if (!isRefused(error)) throw error;
        });
        if (expected === undefined) continue;
        const found = await read();
        const order = sort && compileSort(sort, { now: 0 });
        if (order !== undefined) {
          // Ties may come in any order, and a limit may cut off some of them.
          assert.equal(found.length, expected.length);
          for (const [at, each] of found.entries()) {
            const other = order.keyOf(expected[at] as Buffer);
            assert.equal(order.compare(order.keyOf(each), other), 0);
          }
        }
        const isWhole = query.limit === undefined && query.skip === 0;
        if (isWhole) assert.deepEqual(idsOf(found), idsOf(expected));
        else assert.equal(found.length, expected.length);
        const count = await engine.documents.count(session.context, { bucket: "b", ...query });
        assert.equal(count, expected.length);
        const distinct = async (hint?: BsonDocument): Promise<readonly string[]> => {
          const request = { bucket: "b", filter: query.filter, path, hint };
          return (await engine.documents.distinct(session.context, request))
            .map(encodeOrderedKey)
            .toSorted();
        };
        assert.deepEqual(await distinct(), await distinct(documentOf({ $natural: 1 })));
      }
      await engine.close();
    },
  );
  await fc.assert(run, { numRuns: rounds(200, 50_000) });
});

function idsOf(found: readonly Buffer[]): readonly unknown[] {
  const ids = found.map((each) => Number(readDocument(each).get("_id")));
  return ids.toSorted((a, b) => a - b);
}
