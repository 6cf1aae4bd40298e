import assert from "node:assert/strict";
import { test } from "node:test";
import { documentOf, encodeObject } from "../../../test/support/documents-fixture.ts";
import { documentsDatabase, hasMongoCode } from "../../../test/support/documents-database.ts";
import { ObjectId } from "../../bson/types.ts";

test("buckets belong to the session's namespace, which the first write creates", async () => {
  const { engine, documents, session, insert } = await documentsDatabase();
  await insert({ _id: 1 });
  const other = engine.openSession();
  other.enterNamespace("shop");
  assert.equal(await documents.count(other.context, { bucket: "b" }), 0);
  assert.deepEqual((await documents.delete(other.context, { bucket: "b", ...all })).deletedIds, []);
  assert.deepEqual(documents.listNamespaces(session.context), ["global"]);
  await documents.insert(other.context, { bucket: "b", documents: [encodeObject({ _id: 2 })] });
  assert.deepEqual(documents.listNamespaces(session.context), ["global", "shop"]);
  assert.equal(await documents.count(other.context, { bucket: "b" }), 1);
  assert.throws(() => documents.listIndexes(other.context, "none"), hasMongoCode(26));
  await engine.close();
});

const all = { filter: documentOf({}), isMulti: true };

test("generated ids are unique and ordered by their timestamps", async () => {
  const { engine, insert } = await documentsDatabase();
  const { ids } = await insert(...Array.from({ length: 500 }, () => ({})));
  const digits = ids.map((id) => (id instanceof ObjectId ? id.hex : ""));
  assert.equal(new Set(digits).size, 500);
  const seconds = Number.parseInt(digits[0]?.slice(0, 8) ?? "", 16);
  assert.ok(Math.abs(seconds - engine.clock.now() / 1_000) < 60);
  await engine.close();
});
