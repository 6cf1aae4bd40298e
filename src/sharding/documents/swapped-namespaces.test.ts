/** Writes on divided buckets while another namespace takes the name of their namespace. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { BucketShards, shardKeyValueFor } from "../../../test/support/sharded-buckets.ts";
import { sleep } from "../../ports/sleep.ts";
import { BucketShardServer } from "./bucket-shard-server.ts";
import { DuplicateIdLookupService } from "./id-lookups.ts";

const moves = ["own former", "other own", "former other"].map((it) => `NAMESPACE MOVE ${it}`);
const existing = { _id: 1, k: shardKeyValueFor(1) };
const k = shardKeyValueFor(2);

/** Only "other" has the document. The names are swapped during the first lookup of an id. */
async function start(t: TestContext): Promise<BucketShards> {
  const db = await BucketShards.start(t);
  const client = db.all.connect(0);
  for (const name of ["own", "other"]) {
    await db.all.until(client.call(`NAMESPACE CREATE ${name}`));
    await db.run({ shardCollection: `${name}.b`, key: { k: 1 }, $db: "admin" });
  }
  await db.run({ insert: "b", documents: [existing], $db: "other" });
  const { find } = DuplicateIdLookupService.prototype;
  let swapped: Promise<void> | undefined;
  async function findAfterSwap(this: DuplicateIdLookupService, ...args: Parameters<typeof find>) {
    swapped ??= client.pipeline("MULTI", ...moves, "EXEC").then(() => sleep(db.all.time, 20));
    await swapped;
    return find.apply(this, args);
  }
  t.mock.method(DuplicateIdLookupService.prototype, "find", findAfterSwap);
  return db;
}

const writes = {
  insert: (_id: number) => ({ insert: "b", documents: [{ _id, k }] }),
  upsert: (_id: number) => ({ update: "b", updates: [{ q: { _id, k }, u: { k }, upsert: true }] }),
};

for (const [name, write] of Object.entries(writes)) {
  test(`an ${name} looks its id up again in the namespace that has taken the name`, async (t) => {
    const db = await start(t);
    const { writeErrors = [] } = await db.ask({ ...write(1), $db: "own" });
    assert.deepEqual(await db.find("b", { $db: "own" }), [existing]);
    assert.match(JSON.stringify(writeErrors), /E11000/);
  });

  test(`an ${name} of a free id is stored once although the names are swapped`, async (t) => {
    const db = await start(t);
    const calls = t.mock.method(BucketShardServer.prototype, "call").mock;
    await db.run({ ...write(2), $db: "own" });
    assert.ok(calls.callCount() < 10, `The write was sent ${calls.callCount()} times`);
    const stored = await db.find("b", { sort: { _id: 1 }, $db: "own" });
    assert.deepEqual(
      [stored, db.stored()],
      [
        [existing, { _id: 2, k }],
        [0, 1, 1],
      ],
    );
  });
}
