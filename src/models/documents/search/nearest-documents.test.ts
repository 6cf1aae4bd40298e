import assert from "node:assert/strict";
import { test } from "node:test";
import {
  documentsDatabase,
  numberedDocuments,
} from "../../../../test/support/documents-database.ts";
import { documentOf } from "../../../../test/support/documents-fixture.ts";

test("$near returns each document once, ordered by its nearest location and then by id", async () => {
  const { engine, documents, session, insert, find } = await documentsDatabase();
  await documents.createIndexes(session.context, "b", [{ key: documentOf({ at: "2d" }) }]);
  await insert(...numberedDocuments(40, () => ({ at: [2, 0] })), {
    _id: 99,
    at: [
      [3, 0],
      [1, 0],
    ],
  });
  const ids = async (limits: object): Promise<unknown[]> => {
    const found = await find({ at: { $near: [0, 0], ...limits } });
    return found.map((each) => (each as { readonly _id: number })._id);
  };
  const same = numberedDocuments(40).map(({ _id }) => _id);
  assert.deepEqual(await ids({}), [99, ...same]);
  assert.deepEqual(await ids({ $maxDistance: 1 }), [99]);
  assert.deepEqual(await ids({ $minDistance: 2 }), same);
  await engine.close();
});
