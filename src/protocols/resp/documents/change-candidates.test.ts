import assert from "node:assert/strict";
import { test } from "node:test";
import { BucketClient, bucketScenario } from "../../../../test/support/bucket-client.ts";
import { respDatabase } from "../../../../test/support/resp-database.ts";
import { DocumentService } from "../../../engine/documents/document-service.ts";
import { InMemoryCursor } from "../../../engine/documents/equality-lookup.ts";

const isNew = { state: "new" };
const claim = ["BUCKET.UPDATE", "b", isNew, { $set: { state: "taken" } }];
const remove = ["BUCKET.DELETE", "b", isNew];

async function insertJobs(client: BucketClient, length: number): Promise<void> {
  const jobs = Array.from({ length }, (_, n) => ({ _id: `job-${n}`, n, ...isNew }));
  await client.ask("BUCKET.INSERT", "b", "DOCS", ...jobs);
}

async function idsOf(client: BucketClient, ...command: readonly unknown[]): Promise<string[]> {
  return ((await client.ask(...command)) as { readonly object_ids: string[] }).object_ids;
}

/** A batch is shorter if another client has taken some of its documents, but it is never empty. */
async function take(client: BucketClient, command: readonly unknown[], count: number) {
  const ids = await idsOf(client, ...command);
  assert.notDeepEqual(ids, []);
  if (ids.length < count) ids.push(...(await idsOf(client, "BUCKET.ADVANCE", "DELETE", 1)));
  return ids;
}

for (const [name, command, each] of [
  ["updates with TOTAL 1", [...claim, "TOTAL", 1], 1],
  ["sorted updates", [...claim, "SORT", { n: -1 }, "TOTAL", 1], 1],
  ["updates with LIMIT 1", [...claim, "LIMIT", 1], 1],
  ["updates with TOTAL 3 ALL", [...claim, "TOTAL", 3, "ALL"], 3],
  ["upserts", [...claim, "TOTAL", 1, "UPSERT"], 1],
  ["deletes with TOTAL 2", [...remove, "TOTAL", 2], 2],
] as const) {
  bucketScenario(`competing ${name} each get documents of their own`, async (client, connect) => {
    await insertJobs(client, 40);
    const clients = await Promise.all(Array.from({ length: 8 }, connect));
    const batches = await Promise.all(clients.map((own) => take(own, command, each)));
    assert.deepEqual(new Set(batches.map(({ length }) => length)), new Set([each]));
    assert.equal(new Set(batches.flat()).size, 8 * each);
    assert.equal(await client.ask("BUCKET.COUNT", "b", isNew), 40 - 8 * each);
  });
}

bucketScenario("a batch is empty only at the end", async (client, connect) => {
  await insertJobs(client, 10);
  const other = await connect();
  assert.deepEqual(await idsOf(client, ...remove, "LIMIT", 2), ["job-0", "job-1"]);
  await other.ask(...claim, "TOTAL", 4);
  assert.deepEqual(await idsOf(client, "BUCKET.ADVANCE", "DELETE", 1), ["job-6", "job-7"]);
  await other.ask(...claim, "ALL");
  const end = { cursor_id: 1, object_ids: [], exhausted: true };
  assert.deepEqual(await client.ask("BUCKET.ADVANCE", "DELETE", 1), end);
});

bucketScenario("a further search changes no document twice", async (client, connect) => {
  await insertJobs(client, 6);
  const increment = ["BUCKET.UPDATE", "b", isNew, { $inc: { hits: 1 } }, "TOTAL", 4, "LIMIT", 2];
  assert.deepEqual(await idsOf(client, ...increment), ["job-0", "job-1"]);
  await (await connect()).ask("BUCKET.DELETE", "b", { n: { $in: [2, 3] } });
  assert.deepEqual(await idsOf(client, "BUCKET.ADVANCE", "UPDATE", 1), ["job-4", "job-5"]);
  assert.equal(await client.ask("BUCKET.COUNT", "b", { hits: 1 }), 4);
});

bucketScenario("a document that needs no change still counts", async (client) => {
  await insertJobs(client, 3);
  for (const update of [{ $set: { n: 0 } }, { $unset: ["absent.0.a"] }])
    for (const option of ["TOTAL", "LIMIT"])
      assert.deepEqual(await idsOf(client, "BUCKET.UPDATE", "b", {}, update, option, 1), []);
  assert.equal(await client.ask("BUCKET.COUNT", "b", { n: 0 }), 1);
});

const mark = ["BUCKET.UPDATE", "b", {}, { $set: { isMarked: true } }];
const marked = ["BUCKET.COUNT", "b", { isMarked: true }];
type Batch = readonly [cursor: number, ids: readonly string[]];

for (const options of [[], ["LIMIT", 7], ["SORT", { n: 1 }], ["TOTAL", 0]]) {
  const name = `a RESP2 loop passes batches that need no change, with [${options[0] ?? ""}]`;
  bucketScenario(name, async (client) => {
    await insertJobs(client, 450);
    const done = { n: { $nin: [150, 449] } };
    await client.ask("BUCKET.UPDATE", "b", done, mark[3], "ALL");
    await client.ask("HELLO", 2);
    const changed: string[] = [];
    let [cursor, ids] = (await client.ask(...mark, ...options)) as Batch;
    while (ids.length > 0) {
      changed.push(...ids);
      if (cursor === -1) break;
      [cursor, ids] = (await client.ask("BUCKET.ADVANCE", "UPDATE", cursor)) as Batch;
    }
    assert.deepEqual(changed, ["job-150", "job-449"]);
    assert.equal(await client.ask(...marked), 450);
  });
}

bucketScenario("a repeated update of selected documents changes no others", async (client) => {
  await insertJobs(client, 10);
  const firstThree = ["SORT", { n: 1 }, "LIMIT", 3];
  await client.ask(...mark, ...firstThree);
  assert.deepEqual(await idsOf(client, ...mark, "LIMIT", 3), []);
  await client.ask("HELLO", 2);
  for (const options of [["LIMIT", 1], ["TOTAL", 1], ["TOTAL", 3, "LIMIT", 2], firstThree])
    assert.deepEqual(((await client.ask(...mark, ...options)) as Batch)[1], []);
  assert.equal(await client.ask(...marked), 3);
});

bucketScenario("a sorted RESP2 loop passes later batches that need no change", async (client) => {
  await insertJobs(client, 6);
  await client.ask("BUCKET.UPDATE", "b", { n: { $in: [2, 3] } }, mark[3], "ALL");
  await client.ask("HELLO", 2);
  const [cursor] = (await client.ask(...mark, "SORT", { n: 1 }, "LIMIT", 2)) as Batch;
  const next = await client.ask("BUCKET.ADVANCE", "UPDATE", cursor);
  assert.deepEqual(next, [cursor, ["job-4", "job-5"]]);
});

bucketScenario("in RESP2, BUCKET.ADVANCE with LIMIT 1 is empty only at the end", async (client) => {
  await insertJobs(client, 6);
  await client.ask("BUCKET.UPDATE", "b", { n: { $in: [1, 2, 4] } }, mark[3], "ALL");
  await client.ask("HELLO", 2);
  const [cursor, first] = (await client.ask(...mark, "LIMIT", 1)) as Batch;
  assert.deepEqual(first, ["job-0"]);
  for (const ids of [["job-3"], ["job-5"], []])
    assert.deepEqual(await client.ask("BUCKET.ADVANCE", "UPDATE", cursor), [cursor, ids]);
});

test("a sorted claim gets its documents although others take the first of each search", async (t) => {
  const database = await respDatabase();
  t.after(() => database.close());
  const client = await BucketClient.open(await database.connect());
  await insertJobs(client, 40);
  const { find } = DocumentService.prototype;
  let searches = 0;
  const overtaken: typeof find = async function (this: DocumentService, context, request) {
    const found = await find.call(this, context, request);
    if (request.sort === undefined) return found;
    const documents = await found.next(100, Number.POSITIVE_INFINITY);
    found.close();
    await database.engine.bucket("b").deleteMany({ n: { $lt: 2 * ++searches } });
    return new InMemoryCursor(documents);
  };
  t.mock.method(DocumentService.prototype, "find", overtaken);
  const reply = await client.ask(...claim, "SORT", { n: 1 }, "TOTAL", 2);
  assert.deepEqual(reply, { cursor_id: -1, object_ids: ["job-6", "job-7"], exhausted: true });
  assert.equal(await client.ask("BUCKET.COUNT", "b", { state: "taken" }), 2);
});
