import assert from "node:assert/strict";
import { mock } from "node:test";
import { bucketScenario } from "../../../../test/support/bucket-client.ts";
import { IndexKeyExtractor } from "../../../models/documents/index-keys.ts";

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

bucketScenario("BUCKET commands prepare the keys of large documents", async (client) => {
  await client.ask("BUCKET.CREATE", "b", "INDEXES", { n: { bson_type: "int32", unique: true } });
  const unpaused = mock.method(IndexKeyExtractor.prototype, "keysOf").mock;
  try {
    await client.ask("BUCKET.INSERT", "b", "DOCS", { a, n: 1 }, { a, n: 2 });
    assert.match(
      String(await client.ask("BUCKET.UPDATE", "b", {}, { $set: { n: 9 } })),
      /DUPLICATEKEY/,
    );
    await client.ask("BUCKET.UPDATE", "b", { n: 1 }, { $inc: { n: 2 } });
    await client.ask("BUCKET.FINDANDMODIFY", "b", { n: 2 }, { $inc: { n: 2, "a.$[].n": 1 } });
    await client.ask("BUCKET.DELETE", "b", { n: { $in: [3, 4] } });
    assert.deepEqual([await client.ask("BUCKET.COUNT", "b"), unpaused.callCount()], [0, 0]);
  } finally {
    unpaused.restore();
  }
});

bucketScenario(
  "a paused BUCKET.UPDATE finds an element that has moved",
  async (client, connect) => {
    const other = await connect();
    await client.ask("BUCKET.INSERT", "b", "DOCS", { a, list: [1, 2, 3] });
    await Promise.all([
      client.ask("BUCKET.UPDATE", "b", { list: 2 }, { $set: { "list.$": 9 } }),
      other.ask("BUCKET.UPDATE", "b", {}, { $pop: { list: -1 } }),
    ]);
    assert.deepEqual(await client.find("b", {}, "PROJECTION", { list: 1 }), [{ list: [9, 3] }]);
  },
);

bucketScenario(
  "after BEGIN, a paused BUCKET.UPDATE that fails undoes only itself",
  async (client) => {
    await client.ask("BUCKET.CREATE", "b", "INDEXES", { n: { bson_type: "int32", unique: true } });
    await client.ask("BUCKET.INSERT", "b", "DOCS", { a, n: 1 }, { a, n: 2 });
    const unpaused = mock.method(IndexKeyExtractor.prototype, "keysOf").mock;
    try {
      await client.ask("BEGIN");
      await client.ask("BUCKET.UPDATE", "b", {}, { $inc: { n: 2 } });
      const refused = await client.ask("BUCKET.UPDATE", "b", {}, { $set: { n: 9, more: 1 } });
      assert.match(String(refused), /DUPLICATEKEY/);
      await client.ask("BUCKET.FINDANDMODIFY", "b", { n: 4 }, { $inc: { n: 1 } });
      await client.ask("COMMIT");
      assert.equal(unpaused.callCount(), 0);
      assert.deepEqual(await client.find("b", {}, "PROJECTION", { a: 0 }), [{ n: 3 }, { n: 5 }]);
    } finally {
      unpaused.restore();
    }
  },
);
