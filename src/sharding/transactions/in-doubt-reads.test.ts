import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { SimulatedShards } from "../../../test/support/simulated-shards.ts";

/**
 * Runs `before` on shard 2. Then commits a transaction that is visible on shard 1 but stays
 * prepared on shard 2, because its coordinator is paused.
 */
async function halfSeen(t: TestContext, before: (key: string) => string[]) {
  const all = await SimulatedShards.start(t, { count: 4, spread: 3, delayMsMax: 1 });
  const [, b, c] = all.keys();
  const writer = all.connect(3);
  const client = all.connect(2);
  await all.until(client.pipeline(...before(c)));
  void writer.call(`MSET ${b} 1 ${c} 1`);
  while (all.keyCounts()[1] === 0) await all.time.advance(0.1);
  all.processes[3]?.clock.pause();
  assert.equal(await all.until(all.connect(1).call(`GET ${b}`)), "1");
  const commit = async (): Promise<string> => {
    const answer = client.call("COMMIT");
    await all.time.advance(50);
    all.processes[3]?.clock.resume();
    return String(await all.until(answer));
  };
  return { all, c, client, commit };
}

test("a single-shard transaction with writes waits for prepared rows that it has read", async (t) => {
  const { all, client, commit } = await halfSeen(t, (key) => ["BEGIN", `GET ${key}`]);
  await client.call(`SET ${all.keyOn(2, "other")} 1`);
  assert.match(await commit(), /^-NOT_COMMITTED /);
});

for (const [prefix, outcome] of [
  ["k", /^-NOT_COMMITTED /],
  ["other", /^OK$/],
] as const) {
  test(`a read-only transaction is validated only if its keys were prepared: ${prefix}`, async (t) => {
    const { all, client, commit } = await halfSeen(t, () => ["PING"]);
    const key = all.keyOn(2, prefix);
    assert.deepEqual(await all.until(client.pipeline("BEGIN", `GET ${key}`)), ["OK", undefined]);
    assert.match(await commit(), outcome);
  });
}
