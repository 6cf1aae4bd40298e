import assert from "node:assert/strict";
import { test } from "node:test";
import { documentOf, encodeObject } from "../../../test/support/documents-fixture.ts";
import { memoryEngine } from "../../../test/support/memory-engine.ts";
import { readField } from "../../bson/read.ts";
import { RealClock } from "../../ports/real-clock.ts";
import { toGenericIndexDefinition } from "../../models/documents/vector/vector-index.ts";

const index = toGenericIndexDefinition({
  name: "v",
  field: "e",
  dimensions: 2,
  distance: "euclidean",
});
const near = { bucket: "b", field: "e", vector: Float32Array.of(0, 0), count: 3 };

test("searchVectors() sees the uncommitted writes of its own transaction only", async () => {
  const { engine } = await memoryEngine(new RealClock());
  const { documents } = engine;
  const one = engine.openSession();
  const other = engine.openSession();
  const namesFor = async (session: typeof one): Promise<readonly unknown[]> => {
    const found = await documents.searchVectors(session.context, near);
    return found.map(({ document }) => readField(document, "n"));
  };
  await documents.insert(one.context, {
    bucket: "b",
    documents: [encodeObject({ n: 1, e: [5, 0] })],
  });
  await documents.createIndexes(one.context, "b", [index]);
  await one.settled();
  one.begin();
  await documents.insert(one.context, {
    bucket: "b",
    documents: [encodeObject({ n: 2, e: [1, 0] })],
  });
  assert.deepEqual([await namesFor(one), await namesFor(other)], [[2, 1], [1]]);
  one.rollback(one.transaction ?? assert.fail());
  assert.deepEqual(await namesFor(one), [1]);
  const filter = documentOf({ n: 9 });
  assert.deepEqual(await documents.searchVectors(one.context, { ...near, filter }), []);
  await engine.close();
});

test("a vector index is built for existing documents", async () => {
  const { engine } = await memoryEngine(new RealClock());
  const { documents } = engine;
  const session = engine.openSession();
  // These are too many documents to index synchronously.
  const all = Array.from({ length: 2_000 }, (_, n) => encodeObject({ n, e: [n + 1, 0] }));
  await documents.insert(session.context, { bucket: "b", documents: all });
  await documents.createIndexes(session.context, "b", [index]);
  const found = await documents.searchVectors(session.context, near);
  assert.deepEqual(
    found.map(({ document }) => readField(document, "n")),
    [0, 1, 2],
  );
  documents.dropIndexes(session.context, "b", "v");
  assert.throws(() => documents.searchVectors(session.context, near), /No vector index exists/);
  await engine.close();
});

test("a filtered search is exact, and avoids reading all documents", async () => {
  const { engine } = await memoryEngine(new RealClock());
  const { documents } = engine;
  const session = engine.openSession();
  const all = Array.from({ length: 2_000 }, (_, n) => encodeObject({ n, copy: n, e: [n + 1, 0] }));
  await documents.createIndexes(session.context, "b", [index, { key: documentOf({ n: 1 }) }]);
  await documents.insert(session.context, { bucket: "b", documents: all });
  await session.settled();
  const cases = [
    [{ n: -1 }, [], 0],
    [{ n: { $gte: 1_990 } }, [1_990, 1_991, 1_992], 13],
    [{ n: { $gte: 700 } }, [700, 701, 702], 1_900],
    [{ n: { $gte: 5 } }, [5, 6, 7], 1_100],
    [{ copy: { $gte: 5 } }, [5, 6, 7], 11],
    [{ copy: { $in: [1, 1_999] } }, [1, 1_999], 2_600],
  ] as const;
  for (const [given, expected, examinedMax] of cases) {
    const filter = documentOf(given);
    const found = await documents.searchVectors(session.context, { ...near, filter });
    assert.deepEqual(
      found.map(({ document }) => readField(document, "n")),
      expected,
    );
    const $vectorSearch = { index: "v", path: "e", queryVector: [0, 0], limit: 3, filter: given };
    const request = { bucket: "b", pipeline: [documentOf({ $vectorSearch })], isRun: true };
    const { documentsExamined = Number.NaN } = await documents.explain(session.context, request);
    assert.ok(documentsExamined <= examinedMax, `${JSON.stringify(given)}: ${documentsExamined}`);
  }
  await engine.close();
});
