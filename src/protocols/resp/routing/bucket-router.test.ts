import assert from "node:assert/strict";
import { test } from "node:test";
import { BucketShards, keyedDocuments } from "../../../../test/support/sharded-buckets.ts";

const add = 'BUCKET.UPDATE b {"_id":0} {"$inc":{"n":1}}';

test("the commands of a pipeline share the syncs of their bucket's shard", async (t) => {
  const db = await BucketShards.divided(t, 1);
  await db.move("b", 1);
  const commands = keyedDocuments(20).flatMap(() => [
    "BUCKET.INSERT b DOCS {}",
    add,
    "BUCKET.COUNT b",
  ]);
  for (const process of [0, 1, 2]) {
    const records = await db.recordsOf(() => db.all.connect(process).pipeline(...commands));
    assert.deepEqual(records, [0, 1, 0]);
  }
  assert.deepEqual(await db.find("b", { limit: 1 }), [{ _id: 0, k: 0, n: 60 }]);
});

test("a pipeline keeps its order while its bucket moves", async (t) => {
  const db = await BucketShards.start(t, { delayMsMax: 3 });
  await db.run({ create: "b" });
  const client = db.all.connect(1);
  const counts: Promise<unknown>[] = [];
  for (const to of [2, 1, 0, "_id", 1]) {
    const state = { isMoving: true };
    void db.beginMove("b", to).then(() => (state.isMoving = false));
    while (state.isMoving) {
      void client.call("BUCKET.INSERT b DOCS {}");
      counts.push(client.call("BUCKET.COUNT b"));
      await db.all.time.advance(3);
    }
  }
  assert.deepEqual(
    await db.all.until(Promise.all(counts)),
    counts.map((_, at) => `${at + 1}`),
  );
});

test("a cursor is continued, listed and closed on its shard", async (t) => {
  const db = await BucketShards.divided(t, 9);
  await db.move("b", 1);
  const client = db.all.connect(2);
  const ask = (...commands: string[]) => db.all.until(client.pipeline(...commands));
  const [[id]] = (await ask("BUCKET.DELETE b {} LIMIT 2")) as [[string]];
  await db.move("b", 2);
  assert.equal((await ask(`BUCKET.ADVANCE DELETE ${id}`, "BUCKET.COUNT b"))[1], "5");
  assert.deepEqual(await ask("BUCKET.CURSORS DELETE"), [["DELETE", [id, "{}"]]]);
  assert.deepEqual((await ask("MULTI", `BUCKET.CLOSE DELETE ${id}`, "EXEC"))[2], ["OK"]);
  const [[next]] = (await ask("BUCKET.DELETE b {} LIMIT 2")) as [[string]];
  assert.deepEqual([id, next === id], ["1", false]);
  assert.equal((await ask(`BUCKET.ADVANCE DELETE ${next}`, "BUCKET.COUNT b"))[1], "1");
});

test("a script gets no conflict while its bucket moves", async (t) => {
  const db = await BucketShards.start(t, { delayMsMax: 3 });
  await db.run({ create: "b" });
  const source =
    "redis.call('bucket.insert', 'b', 'DOCS', '{}') return redis.call('incr', KEYS[1])";
  const counts = [0, 0, 0];
  for (const to of [2, 1, 0, 2, 0, 1]) {
    const state = { isMoving: true };
    void db.beginMove("b", to).then(() => (state.isMoving = false));
    const repeat = async (shard: number): Promise<void> => {
      const client = db.all.connect(shard);
      while (state.isMoving) {
        const reply = await client.call(["EVAL", source, "1", db.all.keyOn(shard)]);
        assert.equal(reply, `${(counts[shard] = Number(counts[shard]) + 1)}`);
      }
    };
    await db.all.until(Promise.all([1, 2].map(repeat)));
  }
  assert.equal((await db.find("b")).length, Number(counts[1]) + Number(counts[2]));
});
