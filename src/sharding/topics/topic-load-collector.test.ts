import assert from "node:assert/strict";
import { test } from "node:test";
import { TopicShards } from "../../../test/support/sharded-topics.ts";
import { sleep } from "../../ports/sleep.ts";
import { BALANCER_ROUND_MS } from "../placement/load-balancer.ts";
import { BufferedMetrics } from "./topic-load-collector.ts";

test("BufferedMetrics buffers event metrics until they are taken, and rounds the lags", () => {
  const metrics = new BufferedMetrics();
  metrics.count("eventsPublished", 2);
  metrics.count("eventsPublished");
  metrics.count("scheduleRuns");
  metrics.count("memtableFlushes");
  metrics.observe("commit", 1);
  for (const lagMs of [0, 1_201, 1_249]) metrics.observe("fireLag", lagMs, 2);
  const { counts, lags } = metrics.take();
  assert.deepEqual(
    [...counts],
    [
      ["eventsPublished", 3],
      ["scheduleRuns", 1],
    ],
  );
  assert.deepEqual(
    [...lags],
    [
      [0, 2],
      [1_200, 4],
    ],
  );
  assert.equal(metrics.take().counts.size, 0);
});

test("a topic too busy for one shard is divided, unless it has partition keys", async (t) => {
  const world = await TopicShards.start(t, { count: 2 });
  for (const topic of ["keyed", "plain"]) await world.divide(topic, [0, 0, 0, 0]);
  world.all.shards(0).loadBalancer.mode = () => "on";
  for (const [topic, meta] of [
    ["keyed", { partition_key: "k" }],
    ["plain", {}],
  ] as const) {
    for (const from of [0, 6_000]) await world.publish(topic, 6_000, { from, meta });
    await world.all.until(sleep(world.all.time, BALANCER_ROUND_MS + 1_000), 20);
  }
  assert.deepEqual(
    [world.homesOf("keyed"), world.homesOf("plain")],
    [
      [0, 0, 0, 0],
      [0, 0, 1, 1],
    ],
  );
});
