import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedShards } from "../../../test/support/simulated-shards.ts";
import type { TestContext } from "node:test";
import { fieldKind } from "../../models/keys/rows.ts";
import { arrivingKind, rowsOf } from "../../engine/layout/rows.ts";

const fields = Array.from({ length: 30 }, (_, n) => [`field${n}`, "x".repeat(100_000)]);

async function withLargeHash(t: TestContext) {
  const all = await SimulatedShards.start(t, { count: 2, spread: 1, delayMsMax: 1 });
  const client = all.connect(0);
  await all.until(client.pipeline(["HSET", "a", ...fields.flat()], "PEXPIRE a 9000000"));
  const rows = (prefix: string) => rowsOf(all.engine(1).shardParts.shard.tip, prefix).length;
  return { all, client, rows };
}

test("Mover brings a large hash in steps, with its expiry, and nobody is notified", async (t) => {
  const { all, client, rows } = await withLargeHash(t);
  await all.until(
    client.pipeline("CONFIG SET notify-keyspace-events KEAn", "HELLO 3", "PSUBSCRIBE *"),
  );
  await all.spreadOver(2);
  assert.deepEqual([all.keyCounts(), rows(fieldKind), rows(arrivingKind)], [[0, 1], 30, 0]);
  const [length, ttl] = await all.until(client.pipeline("HLEN a", "PTTL a"));
  assert.ok(length === "30" && Number(ttl) > 8_000_000);
  assert.deepEqual(client.pushes, []);
});

for (const killed of [0, 1]) {
  test(`fields that have come ahead go when shard ${killed} is killed`, async (t) => {
    const { all, rows } = await withLargeHash(t);
    void all.shards(0).spreadOver(2);
    while (rows(fieldKind) < 10) await all.time.advance(1);
    await all.restart(killed);
    assert.deepEqual([rows(fieldKind), rows(arrivingKind)], [0, 0]);
    assert.equal(await all.until(all.connect(1).call("HLEN a")), "30");
  });
}
