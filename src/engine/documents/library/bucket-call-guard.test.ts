/** Tests buckets while and after their database is closed. */
import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { hasCode } from "../../../../test/support/test-shard.ts";
import { open } from "../../open/open.ts";

test("all reads and writes fail with CLOSED from close() on", async (t) => {
  const directory = await mkdtemp(join(tmpdir(), "cronosdb-closed-"));
  t.after(() => rm(directory, { recursive: true }));
  for (const path of [":memory:", directory]) {
    const db = await open(path);
    const bucket = db.bucket("b");
    await bucket.insert({ a: 1 });
    const calls: readonly (() => Promise<unknown>)[] = [
      () => bucket.count(),
      () => bucket.findOne(),
      () => bucket.listIndexes(),
      () => bucket.distinct("a"),
      () => bucket.find().toArray(),
      () => bucket.aggregate([{ $match: {} }]).toArray(),
      () => bucket.watch().opened,
      () => bucket.insert({ a: 2 }),
      () => bucket.deleteMany({}),
      () => db.bucket("c").count(),
    ];
    const closing = db.close();
    for (const call of calls) await assert.rejects(call(), hasCode("CLOSED"), `${call}`);
    await closing;
    for (const call of calls) await assert.rejects(call(), hasCode("CLOSED"), `${call}`);
  }
});

test("a session cannot read after close()", async (t) => {
  const directory = await mkdtemp(join(tmpdir(), "cronosdb-closed-"));
  t.after(() => rm(directory, { recursive: true }));
  const engine = await open(directory);
  const session = engine.openSession();
  await engine.bucket("b").insert({ a: 1 });
  await engine.close();
  const { documents } = engine;
  assert.throws(() => documents.count(session.context, { bucket: "b" }), hasCode("CLOSED"));
  assert.throws(() => documents.find(session.context, { bucket: "b" }), hasCode("CLOSED"));
  assert.throws(() => documents.listBuckets(session.context), hasCode("CLOSED"));
});
