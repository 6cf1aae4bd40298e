import assert from "node:assert/strict";
import { test } from "node:test";
import { documentOf, encodeObject, toPlain } from "../../../../test/support/documents-fixture.ts";
import { mongoCommandRunner, mongoFixture } from "../../../../test/support/mongo-fixture.ts";
import { until } from "../../../../test/support/until.ts";

test("collMod makes an index unique after prepareUnique, or lists duplicates", async (t) => {
  const ask = await mongoCommandRunner(t);
  const change = (options: object, more: object = {}) => {
    return ask({ collMod: "c", index: { name: "a", ...options }, ...more });
  };
  const isRefused = async (a: number): Promise<boolean> => {
    return "writeErrors" in (await ask({ insert: "c", documents: [{ a }] }));
  };
  const listed = async (): Promise<unknown> => {
    const { cursor } = await ask({ listIndexes: "c" });
    return (cursor as { firstBatch: readonly unknown[] }).firstBatch[1];
  };
  const index = { v: 2, key: { a: 1 }, name: "a" };
  await ask({ insert: "c", documents: [1, 1, 2, 3, 3, 3].map((a, _id) => ({ _id, a })) });
  await ask({ createIndexes: "c", indexes: [index] });
  assert.equal((await change({ unique: true }))["codeName"], "InvalidOptions");
  assert.equal((await change({ prepareUnique: true }))["prepareUnique_new"], true);
  assert.deepEqual(await listed(), { ...index, prepareUnique: true });
  assert.deepEqual([await isRefused(2), await isRefused(4)], [true, false]);
  const { code, violations } = await change({ unique: true });
  assert.deepEqual([code, violations], [359, [{ ids: [0, 1] }, { ids: [3, 4, 5] }]]);
  await ask({ delete: "c", deletes: [{ q: { _id: { $in: [0, 3, 4] } }, limit: 0 }] });
  assert.equal((await change({ unique: true }, { dryRun: true }))["errmsg"], undefined);
  assert.deepEqual(await listed(), { ...index, prepareUnique: true });
  assert.equal((await change({ unique: true }))["unique_new"], true);
  assert.deepEqual([await listed(), await isRefused(1)], [{ ...index, unique: true }, true]);
  assert.equal((await change({ forceNonUnique: true }))["forceNonUnique_new"], true);
  assert.deepEqual([await listed(), await isRefused(1)], [index, false]);
  const wrong = [{}, { unique: false }, { prepareUnique: true, hidden: true }];
  for (const [at, options] of wrong.entries()) {
    assert.equal((await change(options))["code"], [72, 2, 72][at]);
  }
});

test("an index whose build has failed is not listed, and validate says why", async (t) => {
  const fixture = await mongoFixture();
  const socket = fixture.connect();
  t.after(() => {
    socket.close();
    return fixture.close();
  });
  const { documents } = fixture.engine;
  const session = fixture.engine.openSession();
  await documents.insert(session.context, {
    bucket: "b",
    documents: [{ a: 1 }, { a: 1 }].map(encodeObject),
  });
  documents.beginIndexes(session.context, "b", [{ key: documentOf({ a: 1 }), isUnique: true }]);
  await session.settled();
  await until(() => documents.listIndexes(session.context, "b")[0]?.state === "failed");
  const listed = await socket.ask({ listIndexes: "b", $db: "global" });
  const { firstBatch } = toPlain(listed?.["cursor"]) as { firstBatch: { name: string }[] };
  assert.deepEqual(
    firstBatch.map(({ name }) => name),
    ["_id_"],
  );
  const validated = await socket.ask({ validate: "b", $db: "global" });
  assert.match(String(validated?.["warnings"]), /'a_1' was not checked: .*duplicate key/);
});
