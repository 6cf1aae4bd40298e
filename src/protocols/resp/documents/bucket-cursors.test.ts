import assert from "node:assert/strict";
import { bucketScenario } from "../../../../test/support/bucket-client.ts";

bucketScenario("a connection has its last cursors", async (client) => {
  await client.ask("BUCKET.INSERT", "b", "DOCS", { n: 1 }, { n: 2 });
  for (let count = 1; count <= 101; count++) await client.ask("BUCKET.QUERY", "b", {}, "LIMIT", 1);
  assert.match(String(await client.ask("BUCKET.ADVANCE", "QUERY", 1)), /^-ERR No previous query/);
  await client.ask("BUCKET.ADVANCE", "QUERY", 2);
  await client.ask("BUCKET.QUERY", "b", {});
  // The most recently used cursor is kept.
  assert.match(String(await client.ask("BUCKET.ADVANCE", "QUERY", 3)), /^-ERR No previous query/);
  assert.equal(await client.ask("BUCKET.CLOSE", "QUERY", 2), "OK");
});

bucketScenario("BUCKET.CURSORS lists the cursors of a connection", async (client, connect) => {
  await client.ask("BUCKET.INSERT", "b", "DOCS", { n: 1 });
  await client.ask("BUCKET.QUERY", "b", { n: 1 });
  await client.ask("BUCKET.UPDATE", "b", {}, { $set: { n: 2 } });
  const cursors = { QUERY: { 1: { n: 1 } }, UPDATE: { 2: {} }, DELETE: {} };
  assert.deepEqual(await client.ask("BUCKET.CURSORS"), cursors);
  assert.deepEqual(await client.ask("BUCKET.CURSORS", "update"), { UPDATE: { 2: {} } });
  assert.equal(await client.ask("BUCKET.CURSORS", "insert"), "-ERR Unknown 'insert' action");
  const none = { QUERY: {}, UPDATE: {}, DELETE: {} };
  assert.deepEqual(await (await connect()).ask("BUCKET.CURSORS"), none);
  await client.ask("SESSION.CLOSE");
  assert.deepEqual(await client.ask("BUCKET.CURSORS"), none);
});

bucketScenario("a cursor stays in its namespace", async (client) => {
  await client.ask("BUCKET.INSERT", "b", "DOCS", { n: 1 }, { n: 2 });
  await client.ask("BUCKET.DELETE", "b", {}, "LIMIT", 1);
  await client.ask("NAMESPACE", "CREATE", "team");
  await client.ask("NAMESPACE", "USE", "team");
  assert.equal(
    await client.ask("BUCKET.ADVANCE", "DELETE", 1),
    "-ERR The cursor belongs to the namespace 'global': use it first",
  );
});

bucketScenario("in RESP2 a reply has the cursor's number and the documents", async (client) => {
  await client.ask("BUCKET.INSERT", "b", "DOCS", { n: 1 }, { n: 2 }, { n: 3 });
  await client.ask("HELLO", 2);
  const query = ["BUCKET.QUERY", "b", {}, "PROJECTION", { _id: 0 }, "LIMIT", 2];
  assert.deepEqual(await client.ask(...query), [1, [{ n: 1 }, { n: 2 }]]);
  assert.deepEqual(await client.ask("BUCKET.ADVANCE", "QUERY", 1), [1, [{ n: 3 }]]);
  assert.deepEqual(await client.ask("BUCKET.ADVANCE", "QUERY", 1), [1, []]);
  // With TOTAL, the last reply is marked as the last.
  assert.deepEqual(await client.ask(...query, "TOTAL", 0), [2, [{ n: 1 }, { n: 2 }]]);
  assert.deepEqual(await client.ask("BUCKET.ADVANCE", "QUERY", 2), [-1, [{ n: 3 }]]);
  assert.deepEqual(await client.ask("BUCKET.CURSORS", "QUERY"), ["QUERY", [1, {}]]);
});
