import assert from "node:assert/strict";
import { bucketScenario } from "../../../../test/support/bucket-client.ts";
import { testLayout } from "../../../../test/support/test-layout.ts";

bucketScenario("BUCKET.CREATE checks its arguments", async (client) => {
  const create = (...options: readonly unknown[]) => client.ask("BUCKET.CREATE", "b", ...options);
  assert.equal(await create("SHARDS", 9), "-ERR No route found for Bucket shard: 9");
  assert.equal(
    await create("SHARDS"),
    "-ERR SHARDS argument must be followed by one or more shard ids",
  );
  assert.equal(await create("COLOUR"), "-ERR Unknown 'COLOUR' argument");
  assert.match(String(await create("COLLATION", "x")), /^-ERR COLLATION must be JSON/);
  assert.equal(await create("SHARDS", 0, "COLLATION", { locale: "en", strength: 1 }), "OK");
  assert.equal(await create(), "-BUCKETALREADYEXISTS Bucket already exists: b");
  assert.equal(await create("IF-NOT-EXISTS"), "OK");
  await client.ask("BUCKET.INSERT", "b", "DOCS", { name: "Café" });
  assert.deepEqual(await client.find("b", { name: "cafe" }), [{ name: "Café" }]);
});

bucketScenario("a bucket that was removed answers nothing until it is purged", async (client) => {
  await client.ask("BUCKET.INSERT", "b", "DOCS", { n: 1 });
  assert.equal(await client.ask("BUCKET.PURGE", "b"), "-ERR Bucket 'b' is not removed");
  assert.equal(await client.ask("BUCKET.REMOVE", "b"), "OK");
  const removed = "-BUCKETBEINGREMOVED Bucket 'b' is being removed";
  for (const command of ["CREATE", "REMOVE", "LOCATE", "COUNT"]) {
    assert.equal(await client.ask(`BUCKET.${command}`, "b"), removed);
  }
  assert.equal(await client.ask("BUCKET.INSERT", "b", "DOCS", {}), removed);
  assert.deepEqual(await client.ask("BUCKET.LIST"), []);
  assert.equal(await client.ask("BUCKET.PURGE", "b"), "OK");
  assert.equal(await client.ask("BUCKET.COUNT", "b"), "-NOSUCHBUCKET No such bucket: 'b'");
});

bucketScenario("BUCKET.INSERT inserts all documents or none", async (client) => {
  const _id = { $oid: "65f0a1b2c3d4e5f601234567" };
  const insert = (...documents: readonly unknown[]) => {
    return client.ask("BUCKET.INSERT", "b", "DOCS", ...documents);
  };
  assert.deepEqual(await insert({ _id, n: 1 }), [_id.$oid]);
  assert.equal(
    await insert({ n: 2 }, { _id: _id.$oid, n: 3 }),
    "-DUPLICATEKEY Duplicate key: _id '65f0a1b2c3d4e5f601234567'",
  );
  assert.equal(await insert({ _id: [5] }), "-ERR The '_id' value cannot be of type array");
  assert.equal(await insert(), "-ERR No documents provided");
  const forgotten = await client.ask("BUCKET.INSERT", "b", { name: "Cem" });
  assert.match(String(forgotten), /^-ERR DOCS is missing: BUCKET\.INSERT bucket DOCS document/);
  assert.equal(await client.ask("BUCKET.INSERT", "b", "doc", {}), "-ERR Unknown 'DOC' argument");
  assert.equal(await client.ask("BUCKET.COUNT", "b"), 1);
});

bucketScenario("an _id of any type can be inserted and addressed", async (client) => {
  const date = { $date: "2026-05-01T12:00:00Z" };
  const bytes = { $binary: { base64: "AQI=", subType: "00" } };
  const ids = [5, 1.5, "me", "", null, true, { a: 1 }, date, bytes, { $numberDecimal: "2.5" }];
  for (const _id of ids) {
    const [shown] = (await client.ask("BUCKET.INSERT", "b", "DOCS", { _id, n: 1 })) as unknown[];
    assert.match(String(await client.ask("BUCKET.INSERT", "b", "DOCS", { _id })), /^-DUPLICATEKEY/);
    await client.ask("BUCKET.UPDATE", "b", { _id }, { n: 2 });
    await client.ask("BUCKET.FINDANDMODIFY", "b", { _id }, { $inc: { n: 1 } });
    assert.equal(await client.ask("BUCKET.COUNT", "b", { _id, n: 3 }), 1, JSON.stringify(_id));
    const deleted = (await client.ask("BUCKET.DELETE", "b", { _id })) as { object_ids: unknown[] };
    assert.deepEqual(deleted.object_ids, [shown]);
  }
});

bucketScenario("BUCKET.LOCATE and LIST are about the namespace", async (client) => {
  await client.ask("BUCKET.CREATE", "b");
  const [shard, address] = (await client.ask("BUCKET.LOCATE", "b")) as readonly unknown[];
  assert.ok((testLayout === "away" ? [1, 2] : [0]).includes(shard as number));
  assert.match(String(address), /^127\.0\.0\.1:\d+$/);
  await client.ask("NAMESPACE", "CREATE", "team");
  await client.ask("NAMESPACE", "USE", "team");
  assert.deepEqual(await client.ask("BUCKET.LIST"), []);
});
