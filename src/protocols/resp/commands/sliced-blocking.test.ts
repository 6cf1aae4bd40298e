import assert from "node:assert/strict";
import { test } from "node:test";
import {
  interruptions,
  numbers,
  pairs,
  SIZE,
  startLargeKeyWorld as start,
} from "../../../../test/support/large-keys.ts";

const members = numbers.map((number) => [`m${number}`, number]);

for (const shards of [1, 2]) {
  test(`a sliced BZMPOP is served before later waiters and commands (${shards} shards)`, async (t) => {
    const { all, client, other, call, assertClean } = await start(t, shards);
    const first = client.call("BZMPOP 0 2 none a MIN COUNT 6000");
    await all.time.advance(10);
    const second = other.call("BZPOPMIN a 0");
    await call(["ZADD", "from", ...pairs]);
    const third = all.connect(0).pipeline("RENAME from a", "ZPOPMIN a");
    assert.deepEqual(await all.until(first), ["a", members.slice(0, 6000)]);
    assert.deepEqual(await all.until(second), ["a", "m6000", "6000"]);
    assert.deepEqual(await all.until(third), ["OK", ["m6001", "6001"]]);
    assertClean();
  });

  test(`a sliced BZMPOP blocks again if its members disappear (${shards} shards)`, async (t) => {
    const { all, client, call, assertClean } = await start(t, shards);
    await call(["ZADD", "from", ...pairs]);
    const popped = client.call("BZMPOP 0 1 a MIN COUNT 6000");
    await all.time.advance(10);
    await all.until(all.connect(0).pipeline("RENAME from a", "BEGIN", "DEL a", "COMMIT"));
    await all.time.advance(100);
    await call("ZADD a 1 late");
    assert.deepEqual(await all.until(popped), ["a", [["late", "1"]]]);
    assertClean();
  });
}

test("BLMPOP returns a long list, at once or after waiting", async (t) => {
  const { all, client, call } = await start(t);
  const waiting = client.call("BLMPOP 5 1 a RIGHT COUNT 20000");
  await all.time.advance(10);
  await call(["RPUSH", "a", ...numbers]);
  assert.deepEqual(await all.until(waiting), ["a", numbers.toReversed()]);
  await call(["RPUSH", "a", ...numbers]);
  assert.deepEqual(await call("BLMPOP 5 1 a LEFT COUNT 20000"), ["a", numbers]);
  assert.equal(await call("BLMPOP 0.01 1 a LEFT COUNT 20000"), undefined);
});

for (const [name, interrupt] of Object.entries(interruptions)) {
  test(`a woken BZMPOP that meets ${name} pops all or nothing, as its reply says`, async (t) => {
    const world = await start(t, 2);
    const { all, client, call, untilHidden, assertClean } = world;
    await call(["ZADD", "{a}from", ...pairs]);
    const pending = client.call("BZMPOP 0 1 {a}to MIN COUNT 6000");
    await all.time.advance(10);
    const { shard } = all.engine(0).shardParts;
    const interrupted = untilHidden().then(async () => {
      await shard.tipDurable();
      await interrupt(world);
    });
    await call("RENAME {a}from {a}to");
    await all.until(interrupted);
    const reply = await all.until(pending);
    all.storages[0]?.disk.setCapacity(Number.MAX_SAFE_INTEGER);
    await all.time.advance(5000);
    assert.equal(await call("ZCARD {a}to"), String(Array.isArray(reply) ? SIZE - 6000 : SIZE));
    assertClean();
  });
}
