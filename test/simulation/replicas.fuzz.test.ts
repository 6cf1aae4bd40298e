/**
 * Seven nodes in three zones store eight shards with three replicas each. Nodes are killed, paused,
 * cut off and drained, some for so long that they are replaced. The clients' histories on keys,
 * ordered maps and buckets (whole, divided and moving) must be strictly serializable, and no
 * replica may be removed before three others have the shard.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "../../src/base/assert.ts";
import { sleep } from "../../src/ports/sleep.ts";
import type { BucketMoveRequest } from "../../src/sharding/documents/sharded-documents.ts";
import type { ShardPlanChange } from "../../src/sharding/shard-admin-service.ts";
import { RandomHistory } from "../isolation/random-history.ts";
import { REPLACE_AFTER_MS, ShardedCluster } from "../support/sharded-cluster.ts";
import { mapNamespaces } from "../support/sharded-maps.ts";
import { reportSeedOnFailure, rounds, seeds } from "../support/torture.ts";
import { documentLists, ListConnection, mapListKeys } from "./list-connection.ts";

const shape = { nodes: 7, shards: 8, replicas: 3, zones: ["a", "b", "c"] };
const bucketMove = { kind: "move bucket", namespace: "global" } as const;
const CLIENTS = 3;
const faults = ["kill", "cut off", "pause"] as const;
/** Enough data to get the logs trimmed, so that new replicas have to copy rows. */
const ballast = { keys: Array.from({ length: 80 }, (_, n) => `b${n}`), value: "x".repeat(20_000) };

/** Begins a move, and lets a node fail while that runs. */
async function disturb(all: ShardedCluster, fault: (typeof faults)[number], isLong: boolean) {
  const { random, time, names } = all;
  const anyNode = (): string => must(names[random.below(names.length)]);
  const shard = random.below(all.doors);
  const node = anyNode();
  const changes: readonly ShardPlanChange[] = [
    { kind: "drain node", node },
    { kind: "move shard", shard, node },
  ];
  // The leader may not know the node yet, or lose its lease.
  const ask = async (change: ShardPlanChange | BucketMoveRequest) => {
    (await all.control()).change(change).catch(() => {});
  };
  await ask(must(changes[random.below(changes.length)]));
  await time.advance(random.below(2_500));
  const layout = random.below(2) === 0 ? { shard } : { key: new Map([["_id", 1]]) };
  await ask({ ...bucketMove, bucket: "moving", ...layout });
  await time.advance(random.below(300));
  const hit = all.storedOn(all.leaderOf(shard)?.name ?? anyNode());
  for (const each of hit) {
    if (fault === "kill") each.kill();
    else if (fault === "pause") each.clock.pause();
    else each.isCutOff = true;
  }
  await time.advance(random.below(5_000) + (isLong ? REPLACE_AFTER_MS + 4_000 : 0));
  for (const each of hit) {
    if (fault === "kill") await each.start();
    else if (fault === "pause") each.clock.resume();
    else each.isCutOff = false;
  }
  await all.when(() => all.leaders.every(Boolean));
  await ask({ kind: "add node", node });
}

for (const seed of seeds(1, 10)) {
  test(`histories are strictly serializable while replicas move, seed ${seed}`, async (t) => {
    await reportSeedOnFailure(seed, async () => {
      const all = await ShardedCluster.start(t, { ...shape, seed });
      const first = all.connect(0);
      await all.until(first.pipeline(...mapNamespaces.map((name) => `NAMESPACE CREATE ${name}`)));
      for (const key of ballast.keys) await all.until(first.call(["SET", key, ballast.value]));
      for (const [_id, bucket] of documentLists) {
        await all.until(first.call(["BUCKET.INSERT", bucket, "DOCS", JSON.stringify({ _id })]));
      }
      assert.equal(await all.until(first.call("BUCKET.DIVIDE divided")), "OK");
      await all.change({ ...bucketMove, bucket: "whole", shard: 5 });
      const lists = [...mapListKeys, ...documentLists.keys()];
      const history = new RandomHistory({ mayEnd: true, moreLists: lists });
      const run = { isOver: false, visits: 0 };
      const work = async (): Promise<void> => {
        for (; !run.isOver; await sleep(all.time, all.random.below(1_000))) {
          const client = all.connect(all.random.below(all.doors));
          await history.work(new ListConnection(client), all.random, `${run.visits++}`, 4);
          client.close();
        }
      };
      const working = Promise.all(Array.from({ length: CLIENTS }, work));
      working.catch(() => (run.isOver = true));
      for (let round = 0; round < rounds(6, 40) && !run.isOver; round++) {
        await disturb(all, must(faults[round % faults.length]), round % 4 === 0);
      }
      run.isOver = true;
      await all.until(working);
      await all.time.advance(4_000);
      for (const node of all.names) {
        await all.until((await all.control()).change({ kind: "add node", node }));
      }
      await all.settled();
      await all.time.advance(500);
      const last = all.connect(1);
      await all.until(history.readAll(new ListConnection(last)));
      t.diagnostic(`${history.committed} committed; ${JSON.stringify(all.counts)}`);
      assert.equal(history.anomaly(), undefined);
      const written = new Set<string>();
      for (const [id, bucket] of documentLists) {
        if (await all.until(new ListConnection(last).call("GET", id))) written.add(bucket);
      }
      assert.deepEqual(written, new Set(documentLists.values()));
      const values = await all.until(last.call(["MGET", ...ballast.keys]));
      assert.deepEqual(
        values,
        ballast.keys.map(() => ballast.value),
      );
      for (let shard = 1; shard < all.doors; shard++) {
        assert.deepEqual(
          all
            .nodesOf(shard)
            .map((node) => all.zoneOf(node))
            .sort(),
          shape.zones,
        );
      }
      assert.ok(Math.min(history.committed, all.counts.copies, all.counts.removals) > 0);
    });
  });
}
