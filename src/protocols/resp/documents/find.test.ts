import assert from "node:assert/strict";
import { bucketScenario } from "../../../../test/support/bucket-client.ts";

const four = [{ n: 1 }, { n: 2 }, { n: 3 }, { n: 4 }];

bucketScenario("BUCKET.QUERY returns batches, and says which is the last", async (client) => {
  await client.ask("BUCKET.INSERT", "b", "DOCS", ...four);
  const first = await client.ask("BUCKET.QUERY", "b", {}, "LIMIT", 2, "PROJECTION", { _id: 0 });
  assert.deepEqual(first, { cursor_id: 1, entries: [{ n: 1 }, { n: 2 }], exhausted: false });
  // Documents written after the query started are not in the result.
  await client.ask("BUCKET.INSERT", "b", "DOCS", { n: 5 });
  const second = await client.ask("BUCKET.ADVANCE", "QUERY", 1);
  assert.deepEqual(second, { cursor_id: 1, entries: [{ n: 3 }, { n: 4 }], exhausted: true });
  const none = await client.ask("BUCKET.ADVANCE", "QUERY", 1);
  assert.deepEqual(none, { cursor_id: 1, entries: [], exhausted: true });
  assert.equal(await client.ask("BUCKET.CLOSE", "QUERY", 1), "OK");
  assert.equal(await client.ask("BUCKET.CLOSE", "QUERY", 1), "-ERR no cursor found");
});

bucketScenario("BUCKET.QUERY with TOTAL ends its cursor with the last document", async (client) => {
  await client.ask("BUCKET.INSERT", "b", "DOCS", ...four);
  const options = ["LIMIT", 2, "TOTAL", 3, "PROJECTION", { _id: 0 }];
  const first = await client.ask("BUCKET.QUERY", "b", {}, ...options);
  assert.deepEqual(first, { cursor_id: 1, entries: [{ n: 1 }, { n: 2 }], exhausted: false });
  const last = await client.ask("BUCKET.ADVANCE", "QUERY", 1);
  assert.deepEqual(last, { cursor_id: -1, entries: [{ n: 3 }], exhausted: true });
  assert.equal(
    await client.ask("BUCKET.ADVANCE", "QUERY", 1),
    "-ERR No previous query context found for 'query' operation with the given cursor id",
  );
});

bucketScenario("BUCKET.QUERY sorts all batches; SORTBY needs an index", async (client) => {
  await client.ask("BUCKET.INSERT", "b", "DOCS", { a: 1, b: 2 }, { a: 2, b: 1 }, { a: 1, b: 1 });
  assert.equal(
    await client.find("b", {}, "SORTBY", "a", "ASC"),
    "-ERR query cannot be executed: SORTBY 'a' requires an index that provides natural ordering. " +
      "Hint: create an index on 'a'",
  );
  const sorted = [
    { a: 2, b: 1 },
    { a: 1, b: 1 },
    { a: 1, b: 2 },
  ];
  assert.deepEqual(await client.find("b", {}, "SORT", { a: -1, b: 1 }), sorted);
  assert.deepEqual(await client.find("b", {}, "RESULTSORT", "a", "DESC", "SKIP", 1, "LIMIT", 1), [
    { a: 1, b: 2 },
  ]);
  await client.ask("BUCKET.INDEX", "CREATE", "b", { a: { bson_type: "int32" } });
  await client.ask("BUCKET.INSERT", "b", "DOCS", { a: 3, b: 7 });
  const both = ["SORTBY", "a", "DESC", "RESULTSORT", "b", "ASC", "LIMIT", 2];
  assert.deepEqual(await client.find("b", {}, ...both), [
    { a: 2, b: 1 },
    { a: 3, b: 7 },
  ]);
});
