import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { documentsDatabase } from "../../../test/support/documents-database.ts";
import { drainCursor, documentOf, encodeObject } from "../../../test/support/documents-fixture.ts";
import { rounds } from "../../../test/support/torture.ts";
import { isCronosError } from "../../base/errors.ts";
import { compileFilter } from "../../mql/filter/compile-filter.ts";
import type { Session } from "../sessions/session.ts";

const IDS = 12;
const small = fc.integer({ min: 0, max: 3 });
const scalars = fc.record({ a: small, b: small, c: small });
// An array makes an index multikey while the transaction is open.
const written = fc.oneof(scalars, scalars, fc.record({ a: fc.tuple(small, small), b: small }));
const writes = fc.tuple(fc.integer({ min: 0, max: IDS + 3 }), fc.option(written));
const ranges = small.map(($gt) => ({ $gt, $lte: $gt + 1 }));
const tests = fc.oneof(
  small,
  ranges,
  small.map(($ne) => ({ $ne })),
);
const paths = fc.constantFrom("a", "b", "c", "_id");
const plain = fc.dictionary(paths, tests, { maxKeys: 2, noNullPrototype: true });
const filters = fc.oneof(
  plain,
  fc.tuple(plain, plain, plain).map(([outer, ...$or]) => {
    return { ...outer, $or };
  }),
);
const queries = fc.record({
  kind: fc.constantFrom("find", "first", "count", "distinct"),
  filter: filters,
  sort: fc.constantFrom({ _id: -1 }, { b: 1, _id: 1 }),
});
const keys = fc.subarray([{ a: 1 }, { b: 1 }, { c: -1, a: 1 }]);

test("a transaction conflicts if its results have changed, not for other documents", async () => {
  const initial = fc.array(scalars, { minLength: IDS, maxLength: IDS });
  const some = <T>(each: fc.Arbitrary<T>) => fc.array(each, { minLength: 1, maxLength: 2 });
  const property = fc.asyncProperty(
    fc.tuple(initial, keys, some(queries), some(writes)),
    async ([rows, indexes, asked, changes]) => {
      const { engine, documents, session, insert } = await documentsDatabase();
      await documents.createIndexes(
        session.context,
        "b",
        indexes.map((key) => ({ key: documentOf(key) })),
      );
      await insert(...rows.map((row, _id) => ({ _id, ...row })));
      await documents.insert(session.context, { bucket: "own", documents: [encodeObject({})] });
      const resultsIn = async (reader: Session): Promise<unknown[]> => {
        const results = [];
        for (const { kind, filter, sort } of asked) {
          const request = { bucket: "b", filter: documentOf(filter), path: "b" };
          const found = { ...request, sort: documentOf(sort), limit: kind === "first" ? 2 : 99 };
          if (kind === "count") results.push(await documents.count(reader.context, request));
          else if (kind === "distinct") {
            results.push((await documents.distinct(reader.context, request)).toSorted());
          } else results.push(await drainCursor(await documents.find(reader.context, found)));
        }
        return results;
      };
      const inside = engine.openSession();
      await inside.begin();
      const seen = await resultsIn(inside);
      const versions: Buffer[] = [];
      for (const [_id, row] of changes) {
        const target = { bucket: "b", filter: documentOf({ _id }), isMulti: false };
        const update = row === null ? undefined : documentOf(row);
        const { document } = await documents.findAndModify(session.context, {
          ...target,
          update,
          isUpsert: row !== null,
        });
        versions.push(
          ...(document ? [document] : []),
          ...(row ? [encodeObject({ _id, ...row })] : []),
        );
      }
      const now = await resultsIn(session);
      await documents.insert(inside.context, { bucket: "own", documents: [encodeObject({})] });
      const committed = inside.commit(inside.transaction ?? assert.fail());
      const error = await committed.then(
        () => undefined,
        (thrown) => thrown,
      );
      if (error === undefined) assert.deepEqual(seen, now);
      else {
        assert.ok(isCronosError(error, "CONFLICT"), error);
        const matchers = asked.map(({ filter }) => compileFilter(documentOf(filter), { now: 0 }));
        assert.ok(matchers.some((filter) => versions.some((each) => filter.matches(each))));
      }
      await engine.close();
    },
  );
  await fc.assert(property, { numRuns: rounds(150, 20_000) });
});
