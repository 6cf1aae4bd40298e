import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { interruptions, startLargeKeyWorld } from "../../../test/support/large-keys.ts";
import { CronosError } from "../../base/errors.ts";
import { sleep } from "../../ports/sleep.ts";
import { InteractiveTransaction } from "../../shard/interactive.ts";
import { SlicedKeyWriter } from "./sliced-key-writer.ts";

/** More than a single operation handles. */
const SIZE = 17_000;
const numbers = Array.from({ length: SIZE }, (_, at) => String(at));
// This tag belongs to the second of two shards.
const names = numbers.map((number) => `{a}${number}`);
const mset = ["MSET", ...names.flatMap((name) => [name, "new"])];

async function start(t: TestContext, count = 1) {
  const world = await startLargeKeyWorld(t, count);
  const { shard, clock } = world.all.engine(0).shardParts;
  /** Resolves between two slices of a write in a transaction of its own. */
  const untilPaused = async (): Promise<void> => {
    while (shard.stats.transactions === 0) await new Promise<void>((done) => clock.soon(done));
  };
  return { ...world, untilPaused };
}

test("a large MSET and DEL appear at once, and writers of their keys wait", async (t) => {
  const { all, client, other, call, untilPaused, assertClean } = await start(t);
  await call("SET {a}1 old EX 100");
  const stored = client.call(mset);
  const during = untilPaused().then(() =>
    other.pipeline("SET b 1", "DBSIZE", "APPEND {a}1 er", "DBSIZE"),
  );
  assert.deepEqual(await all.until(during), ["OK", "2", "5", String(SIZE + 1)]);
  assert.equal(await stored, "OK");
  assert.equal(await call("TTL {a}1"), "-1");
  assertClean();
  const deleted = client.call(["DEL", ...names, "{a}1"]);
  assert.equal(await all.until(untilPaused().then(() => other.call("DBSIZE"))), String(SIZE + 1));
  assert.equal(await all.until(deleted), String(SIZE));
  assert.equal(await call("DBSIZE"), "1");
  assertClean();
});

test("a transaction that commits meanwhile comes before a large MSETNX or MSET", async (t) => {
  for (const [name, reply, value] of [
    ["MSETNX", "0", "first"],
    ["MSET", "OK", "new"],
  ] as const) {
    const { all, client, other, call, untilPaused, assertClean } = await start(t);
    await all.until(other.pipeline("BEGIN", "SET {a}1 first EX 100"));
    const { shard, clock } = all.engine(0).shardParts;
    const stored = client.call([name, ...mset.slice(1)]);
    const committed = untilPaused().then(async () => {
      while (shard.stats.transactions < 2) await new Promise<void>((done) => clock.soon(done));
      return other.call("COMMIT");
    });
    assert.deepEqual(await all.until(Promise.all([committed, stored])), ["OK", reply]);
    assert.equal(await call("GET {a}1"), value);
    assertClean();
  }
});

test("a large write in BEGIN pauses, and is undone alone or with its transaction", async (t) => {
  const { all, client, call, assertClean } = await start(t);
  for (const [end, size] of [
    ["ROLLBACK", 0],
    ["COMMIT", SIZE],
  ] as const) {
    const replies = await all.until(client.pipeline("BEGIN", mset, "GET {a}9999", end));
    assert.deepEqual(replies, ["OK", "OK", "new", "OK"]);
    assert.equal(await call("DBSIZE"), String(size));
  }
  assertClean();
});

test("a quota counts a large MSET, and a key that it repeats only once", async (t) => {
  const { all, call } = await start(t);
  const limits = all.engine(0).limits;
  await all.until(limits.set({ kind: "namespaces", name: "global" }, { storageBytes: 50_000 }));
  assert.match(String(await call(mset)), /OOM/);
  assert.equal(await call(["MSET", ...numbers.flatMap((number) => ["same", number])]), "OK");
  assert.equal(await call("DBSIZE"), "1");
});

for (const [name, interrupt] of Object.entries(interruptions)) {
  test(`a large MSET that meets ${name} is all or nothing, as its reply says`, async (t) => {
    const world = await start(t, 2);
    const { all, client, call, untilPaused, assertClean } = world;
    const pending = client.call(mset).catch(() => "lost");
    await all.until(untilPaused().then(() => interrupt(world)));
    const reply = await all.until(pending);
    all.storages[0]?.disk.setCapacity(Number.MAX_SAFE_INTEGER);
    await all.time.advance(5_000);
    const count = Number(await call(["EXISTS", ...names]));
    if (reply === "lost") assert.ok(count === 0 || count === SIZE, String(count));
    else assert.equal(count, reply === "OK" ? SIZE : 0, String(reply));
    assertClean();
  });
}

test("a long command is parsed in slices, and runs although its input has ended", async (t) => {
  const { all, client, other } = await start(t);
  await all.until(Promise.all([client.call("PING"), other.call("PING")]));
  const counted = client.pipeline(["EXISTS", ...names], "PING");
  client.socket.push(null);
  const listed = await all.until(other.call("CLIENT LIST"));
  assert.doesNotMatch(String(listed), /cmd=exists/);
  assert.deepEqual(await all.until(counted), ["0", "PONG"]);
});

test("a command with many keys waits for a sliced write that uses its last key", async (t) => {
  const { all, client, other, call, untilPaused } = await start(t);
  const stored = client.call(mset);
  const keys = [...numbers.slice(0, 4_500), "{a}1"];
  const deleted = untilPaused().then(() => other.call(["DEL", ...keys]));
  assert.deepEqual(await all.until(Promise.all([stored, deleted])), ["OK", "1"]);
  assert.equal(await call("DBSIZE"), String(SIZE - 1));
});

for (const count of [1, 2]) {
  test(`a large DEL on ${count} shards ends in slices while its keys expire`, async (t) => {
    const { all, client, call, assertClean } = await start(t, count);
    const { shard, clock } = all.engine(0).shardParts;
    await call(mset);
    const expiring = names.slice(0, 40).map((name, at) => `PEXPIRE ${name} ${1000 + 100 * at}`);
    await all.until(client.pipeline(...expiring, "SET other v PX 1500"));
    await all.until(sleep(clock, 1000));
    const attempts = t.mock.method(shard, "begin");
    const { pause } = InteractiveTransaction.prototype;
    const paused = new WeakSet<InteractiveTransaction>();
    // A key expires during each attempt.
    async function pauseLonger(this: InteractiveTransaction, nextSlice: () => Promise<void>) {
      if (!paused.has(this)) await sleep(clock, 250);
      paused.add(this);
      return pause.call(this, nextSlice);
    }
    t.mock.method(InteractiveTransaction.prototype, "pause", pauseLonger);
    const deleted = Number(await call(["DEL", ...names]));
    assert.ok(deleted > SIZE - 40 && deleted < SIZE);
    assert.equal(attempts.mock.callCount(), 3);
    await all.until(sleep(clock, 10));
    assert.equal(await call("DBSIZE"), "0");
    assertClean();
  });
}

test("the attempt that does not pause is not restarted by the expired keys that it removes", async (t) => {
  const { all, client, call, assertClean } = await start(t);
  const { shard, clock } = all.engine(0).shardParts;
  t.mock.method(SlicedKeyWriter.prototype, "whenExpiryMayRun", () => new Promise(() => {}));
  await all.until(client.pipeline(...names.map((name) => `SET ${name} v PX 60000`), "SET kept v"));
  await all.until(sleep(clock, 70_000), 10_000);
  const conflict = () => Promise.reject(new CronosError("CONFLICT", "Modified"));
  const commits = t.mock.method(InteractiveTransaction.prototype, "commit", conflict);
  const watches = t.mock.method(shard.watched, "watch");
  assert.equal(await call(["DEL", ...names, "kept"]), "1");
  assert.deepEqual([commits.mock.callCount(), watches.mock.callCount()], [5, 0]);
  commits.mock.restore();
  assert.equal(await call("DBSIZE"), "0");
  assertClean();
});
