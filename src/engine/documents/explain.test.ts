import assert from "node:assert/strict";
import { test } from "node:test";
import { bson, documentOf, toPlain } from "../../../test/support/documents-fixture.ts";
import { documentsDatabase, numberedDocuments } from "../../../test/support/documents-database.ts";
import type { BsonArray } from "../../bson/types.ts";
import type { Session } from "../sessions/session.ts";
import type { DocumentService } from "./document-service.ts";
import { RealClock } from "../../ports/real-clock.ts";

/**
 * Returns a query's stages and the numbers of keys examined, documents examined and documents
 * returned.
 */
function explainer(documents: DocumentService, session: Session) {
  return async (filter: object, more: object = {}): Promise<string> => {
    const request = { bucket: "b", filter: documentOf({ ...filter }), isRun: true, ...more };
    const result = await documents.explain(session.context, request);
    const stages: string[] = [];
    let stage = toPlain(result.winningPlan) as
      | { stage: string; inputStage?: typeof stage }
      | undefined;
    for (; stage !== undefined; stage = stage.inputStage) stages.push(stage.stage);
    const { keysExamined, documentsExamined, documentsReturned } = result;
    return `${stages.join(" ")} ${keysExamined} ${documentsExamined} ${documentsReturned}`;
  };
}

test("explain() names the stages as MongoDB does, and counts what was read", async () => {
  const { engine, documents, session, insert } = await documentsDatabase();
  await insert(...numberedDocuments(100, (id) => ({ a: id % 10, b: id })));
  await documents.createIndexes(session.context, "b", [{ key: documentOf({ a: 1 }) }]);
  const stagesOf = explainer(documents, session);
  assert.equal(await stagesOf({ _id: 5 }), "IDHACK 1 1 1");
  assert.equal(await stagesOf({ _id: { $gt: 97 } }), "FETCH IXSCAN 0 2 2");
  assert.equal(await stagesOf({ a: 3 }), "FETCH IXSCAN 10 10 10");
  assert.equal(await stagesOf({ b: 3 }), "COLLSCAN 0 100 1");
  assert.equal(await stagesOf({ b: 3 }, { hint: "_id_" }), "FETCH IXSCAN 0 100 1");
  assert.equal(await stagesOf({ b: 3 }, { sort: documentOf({ _id: -1 }) }), "FETCH IXSCAN 0 100 1");
  assert.equal(await stagesOf({ a: 3 }, { skip: 7, limit: 2 }), "LIMIT SKIP FETCH IXSCAN 9 2 2");
  const sort = documentOf({ b: 1 });
  assert.equal(await stagesOf({ a: 3 }, { sort, limit: 2 }), "LIMIT SORT FETCH IXSCAN 10 10 2");
  assert.equal(await stagesOf({}, { bucket: "none" }), "EOF 0 0 0");
  const pipeline = bson([{ $match: { a: 3 } }, { $count: "n" }]) as BsonArray;
  const { keysExamined } = await documents.explain(session.context, {
    bucket: "b",
    pipeline,
    isRun: true,
  });
  assert.equal(keysExamined, 10);
  await engine.close();
});

test("explain() counts a read once although it restarts after its first time slice", async (t) => {
  const clock = new RealClock();
  const { engine, documents, session, insert } = await documentsDatabase(clock);
  t.after(() => engine.close());
  await insert(...numberedDocuments(1_000, () => ({})));
  const stagesOf = explainer(documents, session);
  let now = clock.monotonic();
  t.mock.method(clock, "monotonic", () => (now += 20));
  // Only a read that sees a write before it is durable restarts.
  await insert({ _id: "pending" });
  assert.equal(await stagesOf({ b: 3 }), "COLLSCAN 0 1001 0");
});

test("a count reads only the index that has all of its conditions", async () => {
  const { engine, documents, session, insert } = await documentsDatabase();
  await insert(...numberedDocuments(100, (id) => ({ a: id % 10, b: id, list: [id, id + 1] })));
  const keys = [{ a: 1 }, { a: 1, b: 1 }, { list: 1 }];
  await documents.createIndexes(
    session.context,
    "b",
    keys.map((key) => ({ key: documentOf(key) })),
  );
  const stagesOf = explainer(documents, session);
  const cases = [
    [{}, {}, "RECORD_STORE_FAST_COUNT 0 0 100"],
    [{ a: 3 }, {}, "COUNT COUNT_SCAN 10 0 10"],
    [{ a: 3 }, { skip: 1, limit: 2 }, "COUNT COUNT_SCAN 3 0 2"],
    [{ a: { $gte: 3, $lt: 5 } }, {}, "COUNT COUNT_SCAN 20 0 20"],
    [{ a: 3, b: { $gte: 0 } }, {}, "COUNT COUNT_SCAN 10 0 10"],
    [{ _id: { $lt: 7 } }, {}, "COUNT COUNT_SCAN 7 0 7"],
    [{ list: { $in: [5, 6] } }, {}, "COUNT COUNT_SCAN 4 0 3"],
    // Different array elements may satisfy the two conditions, so each condition needs a separate
    // index scan.
    [{ list: { $gt: 98, $lt: 99 } }, {}, "COUNT FETCH IXSCAN 11 2 1"],
    [{ a: 3, c: null }, {}, "COUNT FETCH IXSCAN 10 10 10"],
  ] as const;
  for (const [filter, more, expected] of cases) {
    assert.equal(await stagesOf(filter, { ...more, isCount: true }), expected);
    const request = { bucket: "b", filter: documentOf(filter), ...more };
    assert.equal(
      String(await documents.count(session.context, request)),
      expected.split(" ").at(-1),
    );
  }
  await engine.close();
});

test("a pipeline reads only the index if it uses no field", async () => {
  const { engine, documents, session, insert, aggregate } = await documentsDatabase();
  await insert(...numberedDocuments(20, (id) => ({ a: id % 10, b: 1 })));
  await documents.createIndexes(session.context, "b", [{ key: documentOf({ a: 1 }) }]);
  const group = (n: object) => ({ $group: { _id: 1, n } });
  const cases = [
    [[group({ $sum: 1 })], 0, [{ _id: 1, n: 2 }]],
    [[{ $skip: 1 }, { $count: "n" }], 0, [{ n: 1 }]],
    [[group({ $sum: "$b" })], 2, [{ _id: 1, n: 2 }]],
    [[group({ $sum: { $getField: "b" } })], 2, [{ _id: 1, n: 2 }]],
    [[group({ $top: { sortBy: { _id: -1 }, output: "$_id" } })], 2, [{ _id: 1, n: 13 }]],
    [
      [{ $project: { n: { $literal: 1 } } }],
      2,
      [
        { _id: 3, n: 1 },
        { _id: 13, n: 1 },
      ],
    ],
    [[{ $facet: { n: [{ $match: { b: 1 } }, { $count: "n" }] } }], 2, [{ n: [{ n: 2 }] }]],
  ] as const;
  for (const [rest, read, expected] of cases) {
    const stages = [{ $match: { a: 3 } }, ...rest];
    const pipeline = bson(stages) as BsonArray;
    const result = await documents.explain(session.context, { bucket: "b", pipeline, isRun: true });
    assert.deepEqual([result.documentsExamined, await aggregate(...stages)], [read, expected]);
  }
  await engine.close();
});
