/**
 * Runs the histories of test/isolation on the keys and ordered maps of several shards, while
 * processes are killed, paused and isolated and slots move. They must be strictly serializable,
 * which for single commands means linearizable.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { sleep } from "../../src/ports/sleep.ts";
import { RandomHistory } from "../isolation/random-history.ts";
import { createMaps } from "../support/sharded-maps.ts";
import { SimulatedShards } from "../support/simulated-shards.ts";
import { reportSeedOnFailure, rounds, seeds } from "../support/torture.ts";
import { ListConnection, mapListKeys } from "./list-connection.ts";
import { ShardFaults } from "./shard-faults.ts";

const CLIENTS = 5;
const KILLS = 100;
const TRANSACTIONS_PER_VISIT = 4;

for (const seed of seeds(1, 100)) {
  test(`histories over shards that fail are strictly serializable, seed ${seed}`, async (t) => {
    await reportSeedOnFailure(seed, async () => {
      const all = await SimulatedShards.start(t, { count: 4, seed, delayMsMax: 2 });
      await createMaps(all);
      const history = new RandomHistory({ mayEnd: true, moreLists: mapListKeys });
      const faults = new ShardFaults(all, rounds(40, 200));
      const run = { isOver: false, visits: 0 };
      const work = async (): Promise<void> => {
        for (; !run.isOver; await sleep(all.time, 1 + all.random.below(20))) {
          const client = all.connect(all.random.below(all.doors));
          const name = `${run.visits++}`;
          await history.work(new ListConnection(client), all.random, name, TRANSACTIONS_PER_VISIT);
          client.close();
        }
      };
      const working = Promise.all(Array.from({ length: CLIENTS }, work));
      working.catch(() => (run.isOver = true));
      while (faults.counts.kills < KILLS && !run.isOver) await faults.disturb();
      run.isOver = true;
      await all.until(working);
      await faults.rest();
      await all.until(history.readAll(new ListConnection(all.connect(1))));
      t.diagnostic(`${history.committed} committed; ${JSON.stringify(faults.counts)}`);
      assert.ok(history.committed > faults.counts.kills);
      assert.equal(history.anomaly(), undefined);
    });
  });
}
