/** Runs the commands of common lock, rate limiter and queue libraries across power losses. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { SimulatedShards } from "../support/simulated-shards.ts";

const acquire = `
  if redis.call('exists', unpack(KEYS)) > 0 then return 0 end
  for _, key in ipairs(KEYS) do redis.call('set', key, ARGV[1], 'px', 60000) end
  return 1`;
const release = `
  return redis.call('get', KEYS[1]) == ARGV[1] and redis.call('del', unpack(KEYS)) or 0`;
const limiters = {
  fixed: `
    redis.call('set', KEYS[1], 0, 'ex', 60, 'nx')
    return redis.call('incr', KEYS[1]) <= 10`,
  sliding: `
    local now = redis.call('time')[1]
    redis.call('zremrangebyscore', KEYS[1], '-inf', now - 60)
    return redis.call('zcard', KEYS[1]) < 10 and redis.call('zadd', KEYS[1], now, ARGV[1])`,
};
const enqueueDue = `
  local due = redis.call('zrangebyscore', KEYS[1], '-inf', ARGV[1])
  redis.call('zrem', KEYS[1], unpack(due))
  return redis.call('lpush', KEYS[2], unpack(due))`;

async function start(t: TestContext, count: number) {
  const all = await SimulatedShards.start(t, { count });
  let connections = 0;
  /** Each command uses a new connection, and the connections rotate over the processes. */
  const ask = (line: string) =>
    all
      .connect(connections++ % count)
      .call(line)
      .then(String);
  return {
    all,
    ask,
    /** With several shards, these keys are on different shards. */
    keys: [all.keyOn(0, "a"), all.keyOn(count - 1, "b"), all.keyOn(count >> 1, "c")] as const,
    load: (source: string) => all.connect(0).call(["SCRIPT", "LOAD", source]).then(String),
    async cutPower(): Promise<void> {
      for (let shard = 0; shard < count; shard++) await all.restart(shard, "power loss");
    },
  };
}

for (const count of [1, 3]) {
  test(`a lock has one owner until it is released or expires (shards: ${count})`, async (t) => {
    const { all, ask, keys, load, cutPower } = await start(t, count);
    const lock = await load(acquire);
    const unlock = await load(release);
    const run = (sha: string, owner: number) => ask(`EVALSHA ${sha} 3 ${keys.join(" ")} ${owner}`);
    const tries = await Promise.all([0, 1, 2, 3].map((owner) => run(lock, owner)));
    assert.deepEqual(tries.toSorted(), ["0", "0", "0", "1"]);
    await cutPower();
    assert.deepEqual([await run(lock, 4), await run(unlock, 4)], ["0", "0"]);
    assert.deepEqual([await run(unlock, tries.indexOf("1")), await run(lock, 4)], ["3", "1"]);
    await all.time.advance(60_000);
    assert.deepEqual([await run(lock, 5), await run(unlock, 4)], ["1", "0"]);
  });

  for (const [window, source] of Object.entries(limiters)) {
    test(`a ${window} window admits exactly its limit (shards: ${count})`, async (t) => {
      const { all, ask, keys, load, cutPower } = await start(t, count);
      const sha = await load(source);
      let id = 0;
      const admitted = async (length: number): Promise<number> => {
        const requests = Array.from({ length }, () => ask(`EVALSHA ${sha} 1 ${keys[1]} ${id++}`));
        return (await Promise.all(requests)).filter((reply) => reply === "1").length;
      };
      assert.equal(await admitted(6), 6);
      await cutPower();
      assert.equal(await admitted(12), 4);
      await all.time.advance(60_000);
      assert.equal(await admitted(12), 10);
    });
  }

  test(`a reliable queue keeps unacknowledged jobs (shards: ${count})`, async (t) => {
    const {
      all,
      ask,
      keys: [delayed, waiting, active],
      load,
      cutPower,
    } = await start(t, count);
    const taken = Promise.all([1, 2].map(() => ask(`BLMOVE ${waiting} ${active} RIGHT LEFT 0`)));
    await ask(`ZADD ${delayed} 1 a 2 b 3 c 9 late`);
    assert.ok(await all.isPending(taken));
    await ask(`EVALSHA ${await load(enqueueDue)} 2 ${delayed} ${waiting} 3`);
    assert.deepEqual((await all.until(taken)).sort(), ["a", "b"]);
    assert.equal(await ask(`LREM ${active} 1 a`), "1");
    await cutPower();
    assert.equal(await ask(`LMOVE ${active} ${waiting} RIGHT RIGHT`), "b");
    for (const job of "bc") {
      assert.equal(await ask(`BRPOP ${active} ${waiting} 0`), `${waiting},${job}`);
    }
    assert.equal(await ask(`ZRANGE ${delayed} 0 -1`), "late");
  });
}
