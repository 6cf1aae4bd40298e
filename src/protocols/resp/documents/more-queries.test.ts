import assert from "node:assert/strict";
import { bucketScenario } from "../../../../test/support/bucket-client.ts";

const people = [
  { name: "Ann", age: 30 },
  { name: "Bob", age: 40 },
  { name: "Cid", age: 30 },
];

bucketScenario("BUCKET.COUNT and DISTINCT tell about documents", async (client) => {
  await client.ask("BUCKET.INSERT", "b", "DOCS", ...people);
  assert.equal(await client.ask("BUCKET.COUNT", "b"), 3);
  assert.equal(await client.ask("BUCKET.COUNT", "b", { age: 30 }), 2);
  assert.equal(await client.ask("BUCKET.COUNT", "b", {}, "SKIP", 1, "TOTAL", 1), 1);
  assert.deepEqual(await client.ask("BUCKET.DISTINCT", "b", "age"), ["30", "40"]);
  assert.deepEqual(await client.ask("BUCKET.DISTINCT", "b", "name", { age: 40 }), ['"Bob"']);
});

bucketScenario("BUCKET.AGGREGATE runs a pipeline", async (client) => {
  await client.ask("BUCKET.INSERT", "b", "DOCS", ...people);
  const count = { $group: { _id: "$age", count: { $sum: 1 } } };
  const pipeline = [count, { $sort: { _id: 1 } }];
  const first = await client.ask("BUCKET.AGGREGATE", "b", pipeline, "LIMIT", 1);
  assert.deepEqual(first, { cursor_id: 1, entries: [{ _id: 30, count: 2 }], exhausted: false });
  const rest = await client.ask("BUCKET.ADVANCE", "QUERY", 1);
  assert.deepEqual(rest, { cursor_id: 1, entries: [{ _id: 40, count: 1 }], exhausted: true });
  assert.equal(
    await client.ask("BUCKET.AGGREGATE", "b", { $match: {} }),
    "-ERR Pipeline must be an array of stages",
  );
});

bucketScenario("BUCKET.FINDANDMODIFY changes one document and returns it", async (client) => {
  const modify = (...args: readonly unknown[]) => client.ask("BUCKET.FINDANDMODIFY", "b", ...args);
  await client.ask("BUCKET.INSERT", "b", "DOCS", ...people);
  const older = { $inc: { age: 1 } };
  const options = ["SORT", { name: -1 }, "PROJECTION", { _id: 0 }];
  assert.deepEqual(await modify({ age: 30 }, older, ...options), { name: "Cid", age: 30 });
  assert.deepEqual(await modify({ age: 31 }, older, "NEW", ...options), { name: "Cid", age: 32 });
  assert.deepEqual(await modify({ name: "Bob" }, "REMOVE", ...options), { name: "Bob", age: 40 });
  assert.equal(await modify({ name: "Bob" }, older), null);
  const made = await modify({ name: "Bob" }, older, "UPSERT", "NEW", ...options);
  assert.deepEqual(made, { name: "Bob", age: 1 });
  assert.deepEqual(await modify({ _id: 1 }, older, "UPSERT", "NEW"), { _id: 1, age: 1 });
  assert.equal(await client.ask("BUCKET.COUNT", "b"), 4);
});
