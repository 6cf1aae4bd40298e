/** Compares every path that avoids the planner, or part of its work, with the planner itself. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { inspect, isDeepStrictEqual } from "node:util";
import { documentsDatabase, numberedDocuments } from "../../../test/support/documents-database.ts";
import { documentOf, drainCursor, toPlain } from "../../../test/support/documents-fixture.ts";
import { openPlannerFixture } from "../../../test/support/planned-bucket.ts";
import { reportSeedOnFailure, seeds } from "../../../test/support/torture.ts";
import { readDocument } from "../../bson/read.ts";
import { BucketCatalog } from "../../models/documents/catalog.ts";
import { SeededRandom } from "../../ports/seeded-random.ts";
import { DocumentQueryExecutor } from "./document-query-executor.ts";
import type { FindRequest, IndexRequest } from "./documents-api.ts";

type Plain = Record<string, unknown>;

/** Few values, so that sorts have ties. `rare` has one or two documents for each value. */
const cardinalities = { _id: 60, a: 4, b: 12, rare: 40, list: 5 };
const fields = ["a", "a", "b", "rare", "list", "_id"] as const;

class RandomCase {
  readonly #random: SeededRandom;

  constructor(seed: number) {
    this.#random = new SeededRandom(seed);
  }

  pick<T>(choices: readonly T[]): T {
    return choices[this.#random.below(choices.length)] as T;
  }

  #value(field: keyof typeof cardinalities): number | string {
    const value = this.#random.below(cardinalities[field]);
    return field === "b" && value % 2 === 0 ? `b${value}` : value;
  }

  documents(): Plain[] {
    return Array.from({ length: cardinalities._id }, (_, at) => ({
      _id: (at * 7) % cardinalities._id,
      ...this.pick([{}, ...Array.from({ length: 9 }, () => ({ a: this.#value("a") }))]),
      b: this.#value("b"),
      rare: this.#value("rare"),
      list: [this.#value("list"), this.#value("list")],
    }));
  }

  #key(counts: readonly number[]): Plain {
    const paths = Array.from({ length: this.pick(counts) }, () => this.pick(fields));
    return Object.fromEntries(paths.map((path) => [path, this.pick([1, -1])]));
  }

  /** Returns indexes with different keys. */
  indexes(): IndexRequest[] {
    const keys = new Set(Array.from({ length: 5 }, () => JSON.stringify(this.#key([1, 1, 2, 2]))));
    const special = [
      { isSparse: true },
      { isHidden: true },
      { partialFilter: documentOf({ a: { $gte: 1 } }) },
      { collation: documentOf({ locale: "en", strength: 2 }) },
    ];
    return Array.from(keys, (key) => {
      return { key: documentOf(JSON.parse(key)), ...this.pick([{}, {}, this.pick(special)]) };
    });
  }

  query(): { readonly filter: Plain; readonly sort: Plain } {
    const paths = Array.from({ length: this.pick([0, 1, 1, 1, 2]) }, () => this.pick(fields));
    const conditions = paths.map((path) => {
      const [one, other] = [this.#value(path), this.#value(path)];
      const ranges = [{ $gte: one }, { $lt: one }, { $gte: one, $lte: other }];
      return [path, this.pick([one, one, { $eq: one }, { $in: [one, other] }, ...ranges])];
    });
    const byFilter = { [paths[0] ?? "a"]: this.pick([1, -1]) };
    const sort = this.pick([{}, {}, byFilter, byFilter, this.#key([1, 2])]);
    return { filter: Object.fromEntries(conditions), sort };
  }
}

async function compare(seed: number): Promise<void> {
  const random = new RandomCase(seed);
  const { engine, documents, session, insert, aggregate } = await documentsDatabase();
  const others = random.pick([undefined, undefined, documentOf({ capped: true, size: 1e6 })]);
  documents.createBucket(session.context, "b", { others });
  const indexes = random.indexes();
  await documents.createIndexes(session.context, "b", indexes);
  await insert(...random.documents());
  await session.settled();
  const [bucket] = new BucketCatalog().list(session.view());
  const planned = (request: FindRequest): Plain[] => {
    const found = new DocumentQueryExecutor(bucket, request, { now: 0 }).documents(session.view());
    return [...found].flatMap((each) => (each ? [toPlain(readDocument(each)) as Plain] : []));
  };
  const find = async (request: FindRequest) => {
    return drainCursor(await documents.find(session.context, request), 7);
  };
  for (let count = 0; count < 30; count++) {
    const { filter, sort } = random.query();
    const same = (actual: unknown, expected: unknown, path: string): void => {
      if (isDeepStrictEqual(actual, expected)) return;
      assert.fail(inspect({ path, filter, sort, indexes, others }, { depth: null }));
    };
    const unsorted = { bucket: "b", filter: documentOf(filter) };
    const request = { ...unsorted, sort: documentOf(sort) };
    const all = planned(request);
    same(await find(request), all, "find");

    const limited = planned({ ...request, limit: 1000 });
    const limit = all.length > 10 ? 11 : 1;
    const pages: unknown[] = [];
    for (let skip = 0; skip <= all.length; skip += limit) {
      pages.push(...(await find({ ...request, skip, limit })));
    }
    same(pages, limited, "pages");

    const sorts = Object.keys(sort).length === 0 ? [] : [{ $sort: sort }];
    const piped = await aggregate({ $match: filter }, ...sorts, { $skip: 1 }, { $limit: 3 });
    same(piped, limited.slice(1, 4), "aggregate");

    const [first = "a", second = first] = Object.keys(sort);
    const group = {
      _id: `$${random.pick([first, second])}`,
      id: { [random.pick(["$first", "$last"])]: "$_id" },
    };
    const grouped = (...between: Plain[]) => {
      return aggregate(
        { $match: filter },
        ...sorts,
        ...between,
        { $group: group },
        { $sort: { id: 1 } },
      );
    };
    // A stage between $sort and $group makes the pipeline read every document.
    same(await grouped(), await grouped({ $unset: "none" }), inspect(group));

    same(await documents.count(session.context, unsorted), all.length, "count");
    const path = random.pick(fields);
    const values = await documents.distinct(session.context, { ...unsorted, path });
    same(new Set(values), new Set(all.flatMap((each) => each[path] ?? [])), `distinct ${path}`);
  }
  await engine.close();
}

test("shortcuts return the planner's documents in its order, so that pages fit together", async () => {
  for (const seed of seeds(6, 200)) await reportSeedOnFailure(seed, () => compare(seed));
});

test("the first page comes from the same index and direction as the others", async (t) => {
  const rows = numberedDocuments(4, (id) => ({ at: id >> 1, list: [-id] }));
  const range = { at: { $gte: 0 } };
  const cases: readonly (readonly [keys: Plain[], filter: Plain, sort: Plain])[] = [
    [[{ at: -1 }], range, {}],
    [[{ at: 1 }], { at: 0 }, { at: -1 }],
    [
      [
        { at: 1, list: 1 },
        { at: 1, other: 1 },
      ],
      range,
      {},
    ],
    [[{ _id: -1 }], { _id: { $gte: 0 } }, {}],
  ];
  for (const [keys, filter, sort] of cases) {
    const { cursor } = await openPlannerFixture(t, keys, rows);
    const request = { filter: documentOf(filter), sort: documentOf(sort), limit: 2 };
    const first = await drainCursor(cursor(request));
    assert.deepEqual(first[1], (await drainCursor(cursor({ ...request, skip: 1 })))[0]);
  }
});
