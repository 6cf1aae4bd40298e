import assert from "node:assert/strict";
import { bucketScenario } from "../../../../test/support/bucket-client.ts";

const a = Array.from({ length: 10_000 }, (_, n) => ({ n, s: "x".repeat(50) }));

bucketScenario("commands with large JSON keep their order and their errors", async (client) => {
  client.connection.ask(
    ["BUCKET.INSERT", "b", "DOCS", JSON.stringify({ _id: 1, a })],
    ["BUCKET.UPDATE", "b", '{"_id":1}', JSON.stringify({ b: a, n: 1 })],
    ["BUCKET.UPDATE", "b", "{}", '{"$inc":{"n":1}}'],
  );
  await client.ask("PING");
  assert.deepEqual(await client.find("b", { b: { $eq: a } }), [{ b: a, n: 2 }]);
  const refused = await client.ask("BUCKET.UPDATE", "b", {}, `${JSON.stringify({ a })}\nx`);
  assert.match(String(refused), /Update must be JSON: line 2, column 1/);
});

bucketScenario("commands with large JSON work inside MULTI", async (client) => {
  client.connection.ask(
    ["MULTI"],
    ["BUCKET.INSERT", "b", "DOCS", JSON.stringify({ _id: 1, a })],
    ["BUCKET.UPDATE", "b", "{}", JSON.stringify({ $set: { b: a } })],
    ["BUCKET.FINDANDMODIFY", "b", "{}", '{"$unset":["a"]}', "NEW"],
  );
  await client.ask("EXEC");
  assert.deepEqual(await client.find("b", {}), [{ b: a }]);
});
