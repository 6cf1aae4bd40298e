import assert from "node:assert/strict";
import { test } from "node:test";
import { numbers, pairs, SIZE, startLargeKeyWorld } from "../../../test/support/large-keys.ts";
import { respDatabase } from "../../../test/support/resp-database.ts";
import { KeyChangeDetector } from "./key-change-detector.ts";

/** Repeats `write` until the promise has settled, and returns how often. */
async function repeatDuring(pending: Promise<unknown>, write: (n: number) => Promise<unknown>) {
  const state = { isSettled: false, count: 0 };
  const settle = () => (state.isSettled = true);
  pending.then(settle, settle);
  while (!state.isSettled) await write(state.count++);
  return state.count;
}

/** Writers that do not wait for a sliced write, with the attempts that it needs beside them. */
const writers = {
  transactions: [(member: string) => ["BEGIN", `ZADD a -1 ${member}`, "COMMIT"], 2],
  "scripts that do not declare their keys": [
    (member: string) => [["EVAL", `return redis.call('ZADD', 'a', -1, '${member}')`, "0"]],
    3,
  ],
} as const;

for (const count of [1, 2]) {
  for (const [name, [commands, attemptsMax]] of Object.entries(writers)) {
    test(`a sliced write on ${count} shards ends in slices beside ${name}`, async (t) => {
      const { all, client, other, call, assertClean } = await startLargeKeyWorld(t, count);
      await call(["ZADD", "a", ...pairs]);
      const attempts = t.mock.method(KeyChangeDetector.prototype, "close");
      const stored = client.call("ZUNIONSTORE to 1 a");
      const written = await all.until(
        repeatDuring(stored, (n) => other.pipeline(...commands(`late${n}`))),
      );
      const made = attempts.mock.callCount();
      assert.ok(made > 1 && made <= attemptsMax, `${made} attempts`);
      assert.equal(await call("ZCARD a"), String(SIZE + written));
      const late = (await call("ZRANGEBYSCORE to -1 -1")) as string[];
      assert.deepEqual(new Set(late), new Set(late.map((_, n) => `late${n}`)));
      assert.equal(await stored, String(SIZE + late.length));
      assertClean();
    });
  }
}

test("a sliced write on 2 shards ends in slices beside exclusive transactions", async (t) => {
  const { all, client, other, call, assertClean } = await startLargeKeyWorld(t, 2);
  await call(["ZADD", "a", ...pairs]);
  const attempts = t.mock.method(KeyChangeDetector.prototype, "close");
  const stored = client.call("ZUNIONSTORE to 1 a");
  const write = (n: number) => other.pipeline("BEGIN EXCLUSIVE", `ZADD a -1 late${n}`, "COMMIT");
  const written = await all.until(repeatDuring(stored, write));
  assert.equal(attempts.mock.callCount(), 3);
  assert.equal(await call("ZCARD a"), String(SIZE + written));
  assert.equal(await stored, await call("ZCARD to"));
  assertClean();
});

test("a write in a transaction of its own reserves the keys that it cannot name", async (t) => {
  const database = await respDatabase();
  t.after(() => database.close());
  const [client, other] = [database.pipe(), database.pipe()];
  await client.call(["RPUSH", "list", ...numbers, ...numbers]);
  const attempts = t.mock.method(database.engine.shardParts.shard, "begin");
  const stored = client.call("SORT list BY nosort GET w* STORE to");
  await repeatDuring(stored, (n) => other.call(`SET w0 ${n}`));
  assert.equal(await stored, String(2 * SIZE));
  assert.equal(attempts.mock.callCount(), 2);
  const [first, second] = await client.pipeline("LINDEX to 0", `LINDEX to ${SIZE}`);
  assert.equal(first, second);
});
