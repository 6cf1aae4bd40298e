import assert from "node:assert/strict";
import { test } from "node:test";
import { BucketClient, bucketScenario } from "../../../../test/support/bucket-client.ts";
import { manyShapes } from "../../../../test/support/large-shapes.ts";
import { respDatabase } from "../../../../test/support/resp-database.ts";
import { recordWriterLoads } from "../../../../test/support/writer-loads.ts";
import { nextSlice } from "../../../ports/scheduler.ts";

const four = [{ n: 1 }, { n: 2 }, { n: 3 }, { n: 4 }];

bucketScenario("BUCKET.UPDATE changes all documents of a batch, or none", async (client) => {
  const unique = { n: { bson_type: "int32", unique: true } };
  await client.ask("BUCKET.CREATE", "b", "INDEXES", unique);
  await client.ask("BUCKET.INSERT", "b", "DOCS", ...four);
  const reply = await client.ask("BUCKET.UPDATE", "b", { n: { $gt: 1 } }, { $set: { n: 9 } });
  assert.equal(reply, "-DUPLICATEKEY Duplicate key: 'n' 9");
  assert.deepEqual(await client.find("b", {}), four);
});

bucketScenario("BUCKET.UPDATE changes as many documents as it is asked to", async (client) => {
  await client.ask("BUCKET.INSERT", "b", "DOCS", ...four);
  const update = ["BUCKET.UPDATE", "b", {}, { $inc: { n: 10 } }, "SORT", { n: -1 }, "LIMIT", 3];
  const first = (await client.ask(...update)) as { readonly object_ids: readonly string[] };
  assert.equal(first.object_ids.length, 3);
  assert.deepEqual(await client.find("b", { n: { $lt: 10 } }), [{ n: 1 }]);
  const rest = (await client.ask("BUCKET.ADVANCE", "UPDATE", 1)) as typeof first;
  assert.equal(rest.object_ids.length, 1);
  const all = [{ n: 11 }, { n: 12 }, { n: 13 }, { n: 14 }];
  assert.deepEqual(await client.find("b", {}, "SORT", { n: 1 }), all);
});

bucketScenario("BUCKET.UPDATE inserts what it does not find, if it may", async (client) => {
  const update = ["BUCKET.UPDATE", "b", { "a.b": 1 }, { $set: { c: 2 }, upsert: true }];
  await client.ask("BUCKET.CREATE", "b");
  assert.equal(((await client.ask(...update)) as { object_ids: unknown[] }).object_ids.length, 1);
  assert.deepEqual(await client.ask(...update), { cursor_id: 2, object_ids: [], exhausted: true });
  assert.deepEqual(await client.find("b", {}), [{ a: { b: 1 }, c: 2 }]);
  const named = await client.ask("BUCKET.UPDATE", "b", { _id: "me" }, { $set: { c: 2 } }, "UPSERT");
  assert.deepEqual((named as { object_ids: unknown[] }).object_ids, ["me"]);
  assert.equal(await client.ask("BUCKET.COUNT", "b"), 2);
});

bucketScenario("BUCKET.DELETE deletes in batches", async (client) => {
  await client.ask("BUCKET.INSERT", "b", "DOCS", ...four);
  await client.ask("BUCKET.DELETE", "b", { n: { $ne: 2 } }, "LIMIT", 2);
  assert.deepEqual(await client.find("b", {}), [{ n: 2 }, { n: 4 }]);
  await client.ask("BUCKET.ADVANCE", "DELETE", 1);
  assert.deepEqual(await client.find("b", {}), [{ n: 2 }]);
  const sorted = await client.ask("BUCKET.DELETE", "b", {}, "SORTBY", "n", "ASC");
  assert.equal(sorted, "-ERR 'SORTBY' is an unsupported argument");
});

bucketScenario("BUCKET.UPDATE replaces one document, never many", async (client) => {
  await client.ask("BUCKET.INSERT", "b", "DOCS", ...four);
  const whole = { active: true };
  const refusal = await client.ask("BUCKET.UPDATE", "b", { n: 1 }, whole);
  assert.match(String(refusal), /^-ERR Update must have operators, .*"\$set": \{"active": …/);
  assert.match(String(await client.ask("BUCKET.UPDATE", "b", {}, whole, "TOTAL", 2)), /^-ERR Upd/);
  assert.deepEqual(await client.find("b", {}), four);
  await client.ask("BUCKET.UPDATE", "b", {}, whole, "LIMIT", 1);
  await client.ask("BUCKET.UPDATE", "b", { n: 2 }, whole, "TOTAL", 1);
  const { entries } = (await client.ask("BUCKET.QUERY", "b", { n: 3 })) as {
    readonly entries: readonly { readonly _id: string }[];
  };
  await client.ask("BUCKET.UPDATE", "b", { _id: entries[0]?._id }, whole);
  assert.deepEqual(await client.find("b", {}), [whole, whole, whole, { n: 4 }]);
});

bucketScenario("ALL changes and deletes all documents, not a batch", async (client) => {
  const many = Array.from({ length: 250 }, (_, n) => ({ n }));
  await client.ask("BUCKET.INSERT", "b", "DOCS", ...many);
  const countOf = async (...command: readonly unknown[]): Promise<unknown> => {
    const reply = await client.ask(...command);
    const { object_ids: ids, ...rest } = reply as { readonly object_ids: readonly string[] };
    assert.deepEqual(rest, { cursor_id: -1, exhausted: true });
    return new Set(ids).size;
  };
  assert.equal(await countOf("BUCKET.UPDATE", "b", {}, { $set: { a: 1 } }, "ALL"), 250);
  assert.equal(await client.ask("BUCKET.COUNT", "b", { a: 1 }), 250);
  assert.equal(await countOf("BUCKET.DELETE", "b", { n: { $lt: 200 } }, "ALL", "TOTAL", 120), 120);
  assert.equal(await client.ask("BUCKET.COUNT", "b"), 130);
  assert.match(String(await client.ask("BUCKET.DELETE", "b", {}, "ALL", "LIMIT", 1)), /^-ERR ALL/);
  assert.match(String(await client.ask("BUCKET.QUERY", "b", {}, "ALL")), /^-ERR 'ALL' is an unsup/);
  client.connection.ask(["MULTI"], ["BUCKET.DELETE", "b", "{}", "ALL"], ["EXEC"]);
  await client.connection.match(/exhausted\r\n#t\r\n$/);
  assert.equal(await client.ask("BUCKET.COUNT", "b"), 0);
  assert.equal(await countOf("BUCKET.UPDATE", "b", {}, { $set: { a: 1 } }, "UPSERT", "ALL"), 1);
});

bucketScenario("BUCKET.UPDATE changes all documents of a large batch, or none", async (client) => {
  const count = 5_000;
  await client.ask("BUCKET.CREATE", "b", "INDEXES", { n: { bson_type: "int32", unique: true } });
  const documents = Array.from({ length: count }, (_, n) => ({ n }));
  await client.ask("BUCKET.INSERT", "b", "DOCS", ...documents, { n: 2 * count - 1 });
  const add = (n: number) => {
    const options = ["SORT", { n: 1 }, "LIMIT", count];
    return client.ask("BUCKET.UPDATE", "b", { n: { $lt: count } }, { $inc: { n } }, ...options);
  };
  assert.match(String(await add(count)), /^-DUPLICATEKEY/);
  assert.equal(await client.ask("BUCKET.COUNT", "b", { n: { $lt: count } }), count);
  assert.equal(((await add(-count)) as { object_ids: unknown[] }).object_ids.length, count);
  assert.equal(await client.ask("BUCKET.COUNT", "b", { n: { $lt: 0 } }), count);
});

test("a batch whose indexes take long is changed in short steps, all or nothing", async (t) => {
  const database = await respDatabase();
  t.after(() => database.close());
  const client = await BucketClient.open(await database.connect());
  await database.engine.bucket("b").createIndex({ at: "2dsphere" });
  const documents = Array.from({ length: 50 }, (_, n) => ({ n }));
  await client.ask("BUCKET.INSERT", "b", "DOCS", ...documents, { n: "text" });
  const loads = recordWriterLoads(t);
  const update = { $set: { at: manyShapes }, $inc: { n: 100 } };
  assert.match(String(await client.ask("BUCKET.UPDATE", "b", {}, update)), /^-ERR .*\$inc/);
  assert.equal(await client.ask("BUCKET.COUNT", "b", { n: { $gte: 100 } }), 0);
  await client.ask("BUCKET.UPDATE", "b", { n: { $gte: 0 } }, update);
  await client.ask("BEGIN");
  await client.ask("BUCKET.DELETE", "b", { n: { $gte: 100 } });
  await client.ask("COMMIT");
  assert.deepEqual(await client.find("b", {}), [{ n: "text" }]);
  assert.ok(Math.max(...loads) < 2, loads.join());
});

test("BUCKET.UPDATE waits for a reserved document, and then finds its element again", async (t) => {
  const database = await respDatabase();
  t.after(() => database.close());
  const { engine } = database;
  const bucket = engine.bucket("b");
  await bucket.insert({ _id: 1, items: [{ k: "a", n: 0 }] });
  const { context } = engine.openSession();
  const push = new Map<string, unknown>([
    ["$each", [new Map([["k", "new"]])]],
    ["$position", 0],
  ]);
  const update = new Map([["$push", new Map([["items", push]])]]);
  const request = { bucket: "b", filter: new Map([["_id", 1]]), update: update as never };
  const increment = ["BUCKET.UPDATE", "b", '{"items.k":"a"}', '{"$inc":{"items.$.n":1}}'];
  const client = database.pipe();
  const replies: Promise<unknown>[] = [];
  await engine.documents.atomicallyInSlices(context, "b", async (own) => {
    await engine.documents.findAndModify(own, request);
    replies.push(client.call(increment));
    // The first increment causes a conflict, so the second attempt reserves the document.
    await replies[0];
    for (let slices = 0; slices < 20; slices++) await nextSlice(engine.shardParts.clock);
  });
  await Promise.all(replies);
  assert.equal(replies.length, 2);
  assert.deepEqual(await bucket.findOne({}), { _id: 1, items: [{ k: "new" }, { k: "a", n: 2 }] });
});
