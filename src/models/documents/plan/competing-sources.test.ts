import assert from "node:assert/strict";
import { test } from "node:test";
import { drainCursor, documentOf } from "../../../../test/support/documents-fixture.ts";
import {
  documentsDatabase,
  numberedDocuments,
} from "../../../../test/support/documents-database.ts";

const COUNT = 3_000;

async function fixture() {
  const database = await documentsDatabase();
  const keys = ["half", "tenth", "name", "mail", "time"].map((name) => ({ [name]: 1 }));
  const indexes = [...keys, { group: 1, at: 1 }].map((key) => ({ key: documentOf(key) }));
  await database.documents.createIndexes(database.session.context, "b", indexes);
  await database.insert(
    ...numberedDocuments(COUNT, (id) => ({
      half: id % 2,
      tenth: Math.floor(id / 7) % 10,
      ...(id === 5 ? {} : { name: `name ${id}` }),
      mail: `mail ${id}`,
      time: id,
      group: id % 30,
      at: (id * 37) % COUNT,
    })),
  );
  await database.session.settled();
  return database;
}

test("a query reads about as many documents as its best source has", async () => {
  const { engine, documents, session } = await fixture();
  const many = Array.from({ length: 1_500 }, (_, at) => `mail ${at * 20}`);
  // Each case has a filter, a sort, a limit, the number of matches and the most documents to read.
  const cases = [
    [{ half: 0, $or: [{ name: "name 2" }, { mail: "mail 8" }] }, {}, undefined, 2, 2],
    [{ $expr: { $eq: ["$name", "name 2"] } }, {}, undefined, 1, 1],
    [{ name: { $exists: false } }, {}, undefined, 1, 1],
    [{ name: { $regex: "999$" } }, {}, undefined, 3, 3],
    [{ mail: { $in: many } }, {}, undefined, 150, 150],
    [{ half: 0, tenth: 3 }, {}, undefined, 129, 360],
    [{ group: { $gt: 2 }, at: 37 * 4 }, {}, undefined, 1, 1],
    [{ half: 0 }, { time: -1 }, 10, 10, 20],
    [{ time: { $lt: 300 }, tenth: 1 }, { name: -1 }, 10, 10, 150],
    [{ group: { $in: [1, 2, 3] } }, { at: -1 }, 10, 10, 10],
    [{ group: { $lt: 20 } }, { at: -1 }, 10, 10, 10],
    [{ $or: [{ half: 1 }, { tenth: 1 }] }, { _id: -1 }, 10, 10, 10],
  ] as const;
  for (const [filter, sort, limit, found, readMax] of cases) {
    const request = { bucket: "b", filter: documentOf(filter), sort: documentOf(sort), limit };
    const result = await documents.explain(session.context, { ...request, isRun: true });
    const shown = `${JSON.stringify(filter).slice(0, 80)} read ${result.documentsExamined}`;
    assert.equal(result.documentsReturned, found, shown);
    assert.ok((result.documentsExamined ?? COUNT) <= readMax, shown);
  }
  await engine.close();
});

test("pagination stays consistent when a query abandons the index on its sort field", async () => {
  const { engine, cursor } = await fixture();
  // The first matches come early in the order, and the others late.
  const filter = documentOf({ time: { $lt: 60 } });
  const ids: unknown[] = [];
  for (let skip = 0; skip < 60; skip += 7) {
    ids.push(
      ...(await drainCursor(cursor({ filter, sort: documentOf({ half: 1 }), skip, limit: 7 }))),
    );
  }
  const found = ids as { _id: number; half: number }[];
  assert.equal(new Set(found.map(({ _id }) => _id)).size, 60);
  assert.deepEqual(
    found.map(({ half }) => half),
    found.map((_, at) => (at < 30 ? 0 : 1)),
  );
  await engine.close();
});

test("a source that can sort its entries is read ahead faster than others", async () => {
  const { engine, documents, session } = await fixture();
  const filter = documentOf({ $or: [{ group: 1, half: 0 }, { _id: { $gte: 100, $lte: 800 } }] });
  const request = { bucket: "b", filter, sort: documentOf({ _id: -1 }), limit: 1, isRun: true };
  const { documentsExamined = COUNT } = await documents.explain(session.context, request);
  assert.ok(documentsExamined < 130, `read ${documentsExamined}`);
  await engine.close();
});

async function explained(keys: readonly object[], fieldsOf: (id: number) => object) {
  const { engine, documents, session, insert } = await documentsDatabase();
  const indexes = keys.map((key) => ({ key: documentOf({ ...key }) }));
  await documents.createIndexes(session.context, "b", indexes);
  await insert(...numberedDocuments(400, (id) => ({ ...fieldsOf(id) })));
  await session.settled();
  const explain = async (filter: object, sort: object = {}, limit?: number) => {
    const request = { filter: documentOf({ ...filter }), sort: documentOf({ ...sort }), limit };
    return documents.explain(session.context, { bucket: "b", ...request, isRun: true });
  };
  return { engine, explain };
}

test("a source without candidates is read further if those of the shortest do not match", async () => {
  const { engine, explain } = await explained([{ a: 1 }, { b: 1, c: 1, a: 1 }], (id) => ({
    a: id < 8 ? -1 : id,
    b: id,
    c: id,
  }));
  assert.equal((await explain({ a: -1, b: { $gte: 100 } })).documentsExamined, 3);
  // While documents match, the short source is good enough.
  const { documentsReturned, keysExamined = 400 } = await explain({ a: -1, b: { $ne: 5 } });
  assert.equal(documentsReturned, 7);
  assert.ok(keysExamined < 100, `read ${keysExamined} entries`);
  await engine.close();
});

test("a query leaves an index in sort order whose ties begin with documents that do not match", async () => {
  const keys = [
    { flag: 1, late: 1 },
    { flag: 1, other: 1 },
  ];
  const { engine, explain } = await explained(keys, (id) => ({
    flag: id % 2,
    late: id < 100 ? 1 : 2,
    other: -id,
  }));
  const result = await explain({ $or: [{ late: 2 }, { missing: 1 }] }, { flag: 1 }, 10);
  assert.equal(result.documentsReturned, 10);
  assert.equal(result.documentsExamined, 11);
  const all = await explain({ $or: [{ late: 2 }, { missing: 1 }] }, { flag: 1 }, 1000);
  assert.equal(all.documentsReturned, 300);
  await engine.close();
});
