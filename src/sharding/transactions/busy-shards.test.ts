/** Tests that a transaction outlasts a shard that is busy, but not a process that hangs. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { SimulatedShards } from "../../../test/support/simulated-shards.ts";
import { must } from "../../base/assert.ts";

/** Starts three shards. The writers of shard 0 wait for storage until `release` is called. */
async function start(t: TestContext) {
  const all = await SimulatedShards.start(t, { count: 3 });
  const { shard } = all.engine(0).shardParts;
  let resume!: () => void;
  const room = new Promise<void>((resolve) => (resume = resolve));
  const { mock } = t.mock.method(shard, "backpressure", () => room);
  const release = (): void => (mock.restore(), resume());
  const pass = async (seconds: number): Promise<void> => {
    for (let step = 0; step < 2 * seconds; step++) await all.time.advance(500);
  };
  return { all, release, pass };
}

const transactions: Record<string, (hot: string, other: string) => string[]> = {
  "EXEC on two shards": (hot, other) => ["MULTI", `SET ${other} 1`, `SET ${hot} 1`, "EXEC"],
  MSET: (hot, other) => [`MSET ${other} 1 ${hot} 1`],
  "BEGIN … COMMIT": (hot, other) => ["BEGIN", `SET ${other} 1`, `SET ${hot} 1`, "COMMIT"],
};

test("transactions wait for a shard's storage, and for a hot key behind each other", async (t) => {
  const { all, release, pass } = await start(t);
  const hot = all.keyOn(0);
  const others = Object.keys(transactions).map((_, at) => all.keyOn(2, "other", at));
  const replies = Object.values(transactions).map((commands, at) =>
    all.connect(at).pipeline(...commands(hot, must(others[at]))),
  );
  await pass(25);
  release();
  const last = (await all.until(Promise.all(replies))).map((each) => each.at(-1));
  assert.deepEqual(last, [["OK", "OK"], "OK", "OK"]);
  assert.deepEqual(await all.connect(1).call(["MGET", hot, ...others]), ["1", "1", "1", "1"]);
});

for (const [name, hanging] of [
  ["its coordinator", 1],
  ["the shard that it waits for", 0],
] as const) {
  test(`a transaction that has waited long loses its locks when ${name} hangs`, async (t) => {
    const { all, release, pass } = await start(t);
    const [hot, , first] = all.keys();
    const second = all.keyOn(2, "second");
    const holder = all.connect(2).call(`MSET ${first} 1 ${hot} 1`);
    await all.settle();
    const waiter = all.connect(1).call(`MSET ${second} 1 ${hot} 2`);
    await pass(15);
    const write = all.connect(2).call(`SET ${second} 3`);
    assert.ok(await all.isPending(write));
    const { clock } = must(all.processes[hanging]);
    clock.pause();
    await pass(12);
    assert.equal(await all.isPending(write), false);
    clock.resume();
    release();
    assert.match(String(await all.until(waiter)), /^-TRYAGAIN/);
    await all.until(holder);
    assert.equal(await all.connect(2).call(`GET ${second}`), "3");
  });
}

test("a prepared part that has waited long is aborted when its coordinator hangs", async (t) => {
  const { all, release, pass } = await start(t);
  const [a, , c] = all.keys();
  const reply = all.connect(1).call(`MSET ${a} 1 ${c} 1`);
  await pass(15);
  const read = all.connect(2).call(`GET ${c}`);
  assert.ok(await all.isPending(read));
  const { clock } = must(all.processes[1]);
  clock.pause();
  await pass(6);
  assert.equal(await all.isPending(read), false);
  clock.resume();
  release();
  assert.match(String(await all.until(reply)), /^-TRYAGAIN/);
  assert.deepEqual(await all.connect(2).call(`MGET ${a} ${c}`), [undefined, undefined]);
});

test("transactions that queue for a hot key lose their locks when a later shard hangs", async (t) => {
  const { all, release, pass } = await start(t);
  release();
  const [last, hot] = all.keys();
  const held = [0, 1, 2, 3].map((at) => all.keyOn(2, "held", at));
  const { clock } = must(all.processes[0]);
  clock.pause();
  const replies = held.map((key) => all.connect(2).call(`MSET ${key} 1 ${hot} 1 ${last} 1`));
  await pass(1);
  const write = all.connect(2).call(`SET ${held.at(-1)} 2`);
  assert.ok(await all.isPending(write));
  await pass(12);
  assert.equal(await all.isPending(write), false);
  clock.resume();
  await all.until(Promise.all(replies));
});
