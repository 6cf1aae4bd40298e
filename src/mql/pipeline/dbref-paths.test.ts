import assert from "node:assert/strict";
import { test } from "node:test";
import { documentsDatabase, hasMongoCode } from "../../../test/support/documents-database.ts";
import { documentOf, drainCursor } from "../../../test/support/documents-fixture.ts";

test("the fields of a DBRef can be used in joins, expressions, sorts and projections", async (t) => {
  const { engine, insert, aggregate, cursor } = await documentsDatabase();
  t.after(() => engine.close());
  await insert({ _id: 1, door: { $ref: "b", $id: 2 } }, { _id: 2, door: { $ref: "b", $id: 1 } });
  const sort = { "door.$id": 1 };
  const $lookup = { from: "b", localField: "door.$id", foreignField: "_id", as: "joined" };
  const $project = { door: { $id: 1 }, from: "$door.$ref", ids: "$joined.door.$id" };
  assert.deepEqual(await aggregate({ $lookup }, { $sort: sort }, { $limit: 1 }, { $project }), [
    { _id: 2, door: { $id: 1 }, from: "b", ids: [2] },
  ]);
  for (const projection of [{ "door.$id": 1 }, { door: { $id: 1 } }]) {
    const found = cursor({ sort: documentOf(sort), projection: documentOf(projection), limit: 1 });
    assert.deepEqual(await drainCursor(found), [{ _id: 2, door: { $id: 1 } }]);
  }
  await assert.rejects(aggregate({ $set: { other: "$door.$other" } }), hasMongoCode(16410));
});
