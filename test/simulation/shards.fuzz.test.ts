/**
 * Runs the workloads of bank.ts, map-bank.ts and couriers.ts while processes are killed, paused and
 * isolated and slots move. In the end, each key and ordered map must exist only on its owner, and
 * no transaction may have left a lock or a row behind.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "../../src/base/assert.ts";
import { hashSlotOfKey } from "../../src/base/crc16.ts";
import {
  commitDecisionPrefix,
  preparedTransactionPrefix,
  rowsWithPrefix,
} from "../../src/engine/layout/rows.ts";
import { namespaceIdOfMapRow, allZMapRowsRange } from "../../src/models/zmap/rows.ts";
import { createMaps } from "../support/sharded-maps.ts";
import { SimulatedShards } from "../support/simulated-shards.ts";
import { reportSeedOnFailure, rounds, seeds } from "../support/torture.ts";
import { Bank, checkBalances } from "./bank.ts";
import { CollectionMoveWorkload } from "./couriers.ts";
import { checkMapBalances, MapBank } from "./map-bank.ts";
import { ShardFaults } from "./shard-faults.ts";

const SHARDS = 4;
const CLIENTS = 6;
const COURIERS = 3;
const MAP_CLIENTS = 2;
/** The number of filler entries, which makes a map large enough to move in several pieces. */
const STILL_ENTRIES = 1_500;

async function checkShards(all: SimulatedShards): Promise<void> {
  const { map } = all.shards(0).routes;
  for (let shard = 0; shard < SHARDS; shard++) {
    const { tip } = all.engine(shard).shardParts.shard;
    assert.deepEqual(
      [rowsWithPrefix(tip, preparedTransactionPrefix), rowsWithPrefix(tip, commitDecisionPrefix)],
      [[], []],
    );
    assert.equal((await all.engine(shard).stats()).transactionsOpen, 0);
    for (const [row] of tip.range(allZMapRowsRange.start, allZMapRowsRange.end)) {
      assert.equal(map.ownerOfMap(must(namespaceIdOfMapRow(row))), shard);
    }
    const keys = (await all.until(all.connect(shard, "own").call("KEYS *"))) as string[];
    assert.equal(keys.length, all.keyCounts()[shard]);
    assert.deepEqual(
      keys.filter((key) => map.ownerOf(hashSlotOfKey(Buffer.from(key))) !== shard),
      [],
    );
  }
  assert.equal(await all.until(all.connect(2).call("FLUSHALL")), "OK");
}

for (const seed of seeds(3, 100)) {
  test(`money is conserved while shards fail, seed ${seed}`, async (t) => {
    await reportSeedOnFailure(seed, async () => {
      const settings = { memtableBytes: 64 * 1024 };
      const plan = { count: SHARDS, spread: 2, seed, delayMsMax: 2, settings };
      const all = await SimulatedShards.start(t, plan);
      await createMaps(all);
      const still = all.engine(0).zmap("m3");
      const keys = Array.from({ length: STILL_ENTRIES }, (_, n) => `still:${n}`);
      await all.until(Promise.all(keys.map((key) => still.set(key, key))));
      const bank = new Bank(all);
      const maps = new MapBank(all);
      const faults = new ShardFaults(all);
      const couriers = new CollectionMoveWorkload(all);
      await couriers.fill();
      const working = Promise.all([
        ...Array.from({ length: COURIERS }, () => couriers.work()),
        ...Array.from({ length: CLIENTS }, () => bank.work()),
        ...Array.from({ length: MAP_CLIENTS }, () => maps.work()),
      ]);
      working.catch(() => (bank.isOver = true));
      while (faults.counts.kills < rounds(34, 100) && !bank.isOver) await faults.disturb();
      bank.isOver = maps.isOver = couriers.isOver = true;
      await all.until(working);
      await faults.rest();
      await checkBalances(all, bank);
      await checkMapBalances(all, maps);
      assert.ok(couriers.audits > 0 && (await all.until(couriers.audit(all.connect(0)))));
      const left = all
        .engine(0)
        .zmap("m3")
        .range({ begin: "still:", limit: 2 * STILL_ENTRIES });
      assert.equal((await all.until(left)).length, STILL_ENTRIES);
      await checkShards(all);
      for (const { transfers, counts } of [bank, maps]) {
        const outcomes = ["done", "refused", "unknown"].map((outcome) => {
          return transfers.filter((each) => each.outcome === outcome).length;
        });
        t.diagnostic(`done, refused, unknown: ${String(outcomes)}; ${JSON.stringify(counts)}`);
        assert.ok(Math.min(...outcomes, counts.audits, faults.counts.spreads) > 0);
      }
    });
  });
}

for (const seed of seeds(1, 100)) {
  test(`money is conserved while homes move under open transactions, seed ${seed}`, async (t) => {
    const all = await SimulatedShards.start(t, { count: SHARDS, seed, delayMsMax: 2 });
    await createMaps(all);
    const maps = new MapBank(all);
    const working = Promise.all(Array.from({ length: 2 * MAP_CLIENTS }, () => maps.work()));
    working.catch(() => (maps.isOver = true));
    const { random } = all;
    for (let move = 0; move < rounds(16, 60) && !maps.isOver; move++) {
      const paths = [...(await all.shards(0).namespacesByHome()).values()].flat();
      const path = must(paths[random.below(paths.length)]);
      await all.until(all.shards(0).balancer.moveNamespace(path, random.below(SHARDS)), 1);
      await all.time.advance(random.below(60));
      if (move % 4 === 3) await all.restart(random.below(SHARDS));
      await all.until(all.shards(0).balancer.whenReached());
    }
    maps.isOver = true;
    await all.until(working);
    await all.time.advance(12_000);
    await checkMapBalances(all, maps);
    await checkShards(all);
    assert.ok(maps.transfers.some(({ outcome }) => outcome === "done"));
  });
}
