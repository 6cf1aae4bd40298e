/**
 * The clients of bank.ts and map-bank.ts on three nodes with three shards, while nodes and
 * processes are killed, paused and cut off from their logs, shards are handed over, and slots move.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "../../src/base/assert.ts";
import { preparedTransactionPrefix, rowsWithPrefix } from "../../src/engine/layout/rows.ts";
import type { ShardPlanChange } from "../../src/sharding/shard-admin-service.ts";
import { ShardedCluster } from "../support/sharded-cluster.ts";
import { mapNamespaces } from "../support/sharded-maps.ts";
import { reportSeedOnFailure, rounds, seeds } from "../support/torture.ts";
import { Bank, checkBalances } from "./bank.ts";
import { BucketCounters } from "./bucket-counters.ts";
import { checkMapBalances, MapBank } from "./map-bank.ts";

const CLIENTS = 4;

async function disturb(all: ShardedCluster): Promise<void> {
  const { random, time, replicas } = all;
  const shard = random.below(all.doors);
  const leader = all.leaderOf(shard) ?? must(replicas[shard]);
  const hit =
    random.below(3) === 0 ? replicas.filter(({ name }) => name === leader.name) : [leader];
  const kind = random.below(5);
  const ms = random.below(5_000);
  if (kind <= 1) {
    for (const each of hit) each.kill();
    await time.advance(ms);
    for (const each of hit) await each.start();
  } else if (kind === 2) {
    for (const each of hit) each.clock.pause();
    await time.advance(ms);
    for (const each of hit) each.clock.resume();
  } else if (kind === 3) {
    for (const each of hit) each.hasServers = false;
    await time.advance(2 * ms);
    for (const each of hit) each.hasServers = true;
  } else {
    const first = random.below(12_000);
    const change: ShardPlanChange =
      random.below(2) === 0
        ? { kind: "move shard", shard, node: `n${1 + random.below(3)}` }
        : { kind: "move slots", shard, slots: [first, first + 4_000] };
    // The change can fail because there is no leader, or the leader does not know the node.
    (await all.control()).change(change).catch(() => {});
  }
  await all.when(() => all.leaders.every(Boolean));
  await time.advance(100 + random.below(400));
}

for (const seed of seeds(1, 30)) {
  test(`money is conserved across shards while nodes fail, seed ${seed}`, async (t) => {
    await reportSeedOnFailure(seed, async () => {
      const all = await ShardedCluster.start(t, { seed });
      const creating = mapNamespaces.map((name) => `NAMESPACE CREATE ${name}`);
      await all.until(all.connect(0).pipeline(...creating));
      const bank = new Bank(all, 40);
      const maps = new MapBank(all, 40);
      const clients = Array.from({ length: CLIENTS }, () => bank.work());
      const working = Promise.all([...clients, maps.work()]);
      working.catch(() => (bank.isOver = true));
      for (let round = 0; round < rounds(20, 100) && !bank.isOver; round++) await disturb(all);
      bank.isOver = maps.isOver = true;
      await all.until(working);
      await all.time.advance(15_000);
      await all.settled();
      await checkBalances(all, bank);
      await checkMapBalances(all, maps);
      for (let shard = 0; shard < all.doors; shard++) {
        const { tip } = must(all.leaderOf(shard)?.serving).engine.shardParts.shard;
        assert.deepEqual(rowsWithPrefix(tip, preparedTransactionPrefix), []);
      }
      const done = bank.transfers.filter(({ outcome }) => outcome === "done").length;
      t.diagnostic(`${done} of ${bank.transfers.length} done; ${JSON.stringify(bank.counts)}`);
      assert.ok(Math.min(done, bank.counts.audits) > 0);
    });
  });
}

for (const seed of seeds(1, 20)) {
  test(`a divided bucket and a key change atomically while nodes fail, seed ${seed}`, async (t) => {
    const all = await ShardedCluster.start(t, { seed });
    const counters = new BucketCounters(all);
    await all.until(counters.create());
    const working = Promise.all([counters.work(), counters.work(), counters.work()]);
    working.catch(() => (counters.isOver = true));
    for (let round = 0; round < 10 && !counters.isOver; round++) await disturb(all);
    counters.isOver = true;
    await all.until(working);
    await all.time.advance(15_000);
    await all.settled();
    const raised = must(await all.until(counters.audit()));
    t.diagnostic(`${raised} raised; ${JSON.stringify(counters.counts)}`);
    assert.ok(raised <= counters.counts.done + counters.counts.unknown);
  });
}
