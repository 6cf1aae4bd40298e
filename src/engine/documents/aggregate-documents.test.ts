import assert from "node:assert/strict";
import { test } from "node:test";
import { documentOf, encodeObject } from "../../../test/support/documents-fixture.ts";
import {
  documentsDatabase,
  hasMongoCode,
  numberedDocuments,
} from "../../../test/support/documents-database.ts";

test("aggregate() reads other collections in the same state", async () => {
  const { engine, documents, session, insert, aggregate } = await documentsDatabase();
  await insert({ _id: 1, parent: null }, { _id: 2, parent: 1 }, { _id: 3, parent: 1 });
  const join = { from: "b", localField: "_id", foreignField: "parent", as: "children" };
  const count = { children: { $size: "$children" } };
  const wanted = [{ $match: { _id: 1 } }, { $lookup: join }, { $project: count }];
  assert.deepEqual(await aggregate(...wanted), [{ _id: 1, children: 2 }]);
  await documents.createIndexes(session.context, "b", [{ key: documentOf({ parent: 1 }) }]);
  assert.deepEqual(await aggregate(...wanted), [{ _id: 1, children: 2 }]);
  await engine.close();
});

test("aggregate() returns statistics of collections and indexes", async () => {
  const { engine, documents, session, insert, aggregate } = await documentsDatabase();
  await assert.rejects(aggregate({ $collStats: { count: {} } }), hasMongoCode(26));
  await insert({ _id: 1 }, { _id: 2 });
  await documents.createIndexes(session.context, "b", [{ key: documentOf({ a: 1 }) }]);
  assert.deepEqual(await aggregate({ $collStats: { count: {} } }), [{ ns: "global.b", count: 2 }]);
  const names = await aggregate({ $indexStats: {} }, { $project: { name: 1 } });
  assert.deepEqual(names, [{ name: "_id_" }, { name: "a_1" }]);
  await engine.close();
});

test("aggregate() returns all documents if an index is dropped before it begins", async () => {
  const { engine, documents, session, insert, aggregate } = await documentsDatabase();
  await documents.createIndexes(session.context, "b", [{ key: documentOf({ a: 1 }) }]);
  await insert(...numberedDocuments(200, () => ({ a: 1 })));
  await session.settled();
  void insert({ _id: 200, a: 1 });
  const reading = aggregate({ $match: { a: 1 } });
  documents.dropIndexes(engine.openSession().context, "b", "a_1");
  assert.equal((await reading).length, 201);
  await engine.close();
});

test("an inner pipeline searches by the indexes of its own collection", async (t) => {
  const { engine, documents, session, insert, aggregate } = await documentsDatabase();
  t.after(() => engine.close());
  const at = (x: number) => ({ type: "Point", coordinates: [x, 52] });
  const keys = [{ loc: "2dsphere" }, { name: "text" }].map((key) => ({ key: documentOf(key) }));
  await documents.createIndexes(session.context, "shops", keys);
  const shops = ["coffee", "bread"].map((name, _id) => {
    return encodeObject({ _id, hours: { open: 9 - _id, close: 17 }, name, loc: at(13 + _id) });
  });
  await documents.insert(session.context, { bucket: "shops", documents: shops });
  await insert({ _id: 1, home: at(13) }, { _id: 2, home: at(14) });
  const found = async (first: object) => {
    const pipeline = [first, { $limit: 1 }];
    const $lookup = { from: "shops", let: { home: "$home" }, pipeline, as: "shops" };
    const rows = await aggregate({ $lookup }, { $unwind: "$shops" });
    return rows.map((row) => (row as { shops: { name: string } }).shops.name);
  };
  const near = (place: unknown) => ({ $geoNear: { near: place, distanceField: "metres" } });
  assert.deepEqual(await found(near(at(14))), ["bread", "bread"]);
  assert.deepEqual(await found(near("$$home")), ["coffee", "bread"]);
  assert.deepEqual(await found({ $match: { $text: { $search: "breads" } } }), ["bread", "bread"]);
});

test("$lookup finds large values with a common prefix in an index", async (t) => {
  const { engine, documents, session, insert, aggregate } = await documentsDatabase();
  t.after(() => engine.close());
  const keys = [{ up: 1, n: 1 }, { down: -1 }].map((key) => ({ key: documentOf(key) }));
  await documents.createIndexes(session.context, "b", keys);
  const list = Array.from({ length: 9_000 }, (_, at) => at);
  const values = [{ list, end: 0 }, { list, end: 1 }, "é".repeat(9_000)];
  await insert(...values.map((_id, n) => ({ _id, up: _id, down: _id, n })));
  for (const foreignField of ["_id", "up", "down"]) {
    const $lookup = { from: "b", localField: "_id", foreignField, as: "all" };
    const $project = { _id: 0, n: "$all.n" };
    for (const n of [1, 2]) {
      assert.deepEqual(await aggregate({ $match: { n } }, { $lookup }, { $project }), [{ n: [n] }]);
    }
  }
});
