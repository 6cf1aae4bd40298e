import assert from "node:assert/strict";
import { mock, test } from "node:test";
import { bucketScenario } from "../../../../test/support/bucket-client.ts";
import { JsonParser } from "../../../bson/json-parser.ts";
import { IndexKeyExtractor } from "../../../models/documents/index-keys.ts";
import { pipelineHasWriteStage } from "./more-queries.ts";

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

bucketScenario("the other queries parse a large filter in steps", async (client) => {
  await client.ask("BUCKET.INSERT", "b", "DOCS", { n: 1 });
  const filter = { n: { $ne: "x".repeat(70_000) } };
  const parsed = mock.method(JsonParser.prototype, "parseInSteps").mock;
  try {
    assert.equal(String(await client.ask("BUCKET.DISTINCT", "b", "n", filter)), "1");
    const pipeline = JSON.stringify([{ $match: filter }, { $count: "total" }]);
    assert.match(JSON.stringify(await client.ask("BUCKET.AGGREGATE", "b", pipeline)), /total/);
    await client.ask("BUCKET.EXPLAIN", "b", filter);
    await client.ask("BUCKET.VECTOR", "b", "v", "[1]", "FILTER", filter);
    assert.equal(parsed.callCount(), 4);
  } finally {
    parsed.restore();
  }
});

test("pipelineHasWriteStage() recognizes a stage however its name is escaped", () => {
  for (const name of ["$out", "$merge"]) {
    for (const letter of name) {
      const stage = name.replace(letter, `\\u00${letter.charCodeAt(0).toString(16)}`);
      const args = ["b", `[{"${stage}": "c"}]`].map((text) => Buffer.from(text));
      assert.ok(pipelineHasWriteStage(args), stage);
    }
  }
});
