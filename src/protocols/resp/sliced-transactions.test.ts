/** Tests long commands in transactions that have time limits. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { pairs, SIZE } from "../../../test/support/large-keys.ts";
import { SimulatedShards } from "../../../test/support/simulated-shards.ts";
import { Scheduler } from "../../ports/scheduler.ts";
import { InteractiveTransaction } from "../../shard/interactive.ts";

/** Makes each time slice wait `ms` for its turn, as on a busy server, and counts the slices. */
function delaySlices(t: TestContext, all: SimulatedShards, ms: number) {
  const slices = { count: 0 };
  const delayed = async (): Promise<void> => {
    slices.count++;
    await new Promise<void>((resume) => all.time.after(ms, resume));
  };
  t.mock.method(Scheduler.prototype, "join", () => delayed);
  t.mock.method(Scheduler.prototype, "nextSlice", delayed);
  return slices;
}

async function start(t: TestContext, count: number) {
  const all = await SimulatedShards.start(t, { count });
  const client = all.connect(0);
  const call = (command: string | string[]) => all.until(client.call(command), 50);
  // This tag belongs to the second of two shards, and "b" to the first.
  await call(["ZADD", "{a}from", ...pairs]);
  return { all, client, call };
}

const commands = {
  read: ["ZINTERCARD 2 {a}from {a}from", String(SIZE)],
  write: ["ZUNIONSTORE {a}to 1 {a}from", String(SIZE)],
} as const;

for (const count of [1, 2]) {
  for (const [kind, [command, reply]] of Object.entries(commands)) {
    test(`a long ${kind} pauses in BEGIN EXCLUSIVE on ${count} shards, and writers still wait`, async (t) => {
      const { all, call } = await start(t, count);
      await call("BEGIN EXCLUSIVE");
      await call("GET {b}");
      const other = all.connect(0).call("SET {b} other");
      const slices = delaySlices(t, all, count === 1 ? 6_000 : 400);
      assert.equal(await call(command), reply);
      assert.ok(slices.count > 0);
      await call("SET {b} own");
      assert.ok(await all.isPending(other));
      assert.equal(await call("COMMIT"), "OK");
      assert.equal(await all.until(other), "OK");
      assert.equal(await call("GET {b}"), "other");
    });
  }

  test(`a long write in BEGIN on ${count} shards never stops pausing`, async (t) => {
    const sliceCount = async (delayMs: number): Promise<number> => {
      const { all, call } = await start(t, count);
      await call("BEGIN");
      await call("SET {b} own");
      const slices = delaySlices(t, all, delayMs);
      assert.equal(await call(commands.write[0]), String(SIZE));
      t.mock.restoreAll();
      assert.equal(await call("COMMIT"), "OK");
      assert.equal(await call("ZCARD {a}to"), String(SIZE));
      return slices.count;
    };
    const usual = await sliceCount(1);
    assert.ok(usual > 2, `${usual} slices`);
    assert.equal(await sliceCount(6_000), usual);
  });
}

test("a long write indexes its rows as it goes, so that no read indexes them all", async (t) => {
  const { call } = await start(t, 1);
  await call("BEGIN");
  await call("SET k v");
  const indexed = t.mock.method(InteractiveTransaction.prototype, "indexWrites");
  await call(commands.write[0]);
  assert.ok(indexed.mock.callCount() > 2);
  assert.equal(await call("ZRANK {a}to m7777"), "7777");
});

test("a large exclusive commit is staged, and writers wait for it", async (t) => {
  const { all, client, call } = await start(t, 1);
  await call("BEGIN EXCLUSIVE");
  await call("GET k");
  await call(commands.write[0]);
  const other = all.connect(0).call("SET k other");
  const slices = delaySlices(t, all, 2_000);
  assert.equal(await all.until(client.call("COMMIT"), 50), "OK");
  assert.ok(slices.count > 0);
  assert.equal(await all.until(other), "OK");
  assert.equal(await call("ZCARD {a}to"), String(SIZE));
});

test("BEGIN EXCLUSIVE still times out when it is idle after a long command", async (t) => {
  const { all, call } = await start(t, 1);
  await call("BEGIN EXCLUSIVE");
  await call(commands.read[0]);
  const other = all.connect(0).call("SET k other");
  assert.ok(await all.isPending(other));
  await all.time.advance(1_100);
  assert.equal(await other, "OK");
});
