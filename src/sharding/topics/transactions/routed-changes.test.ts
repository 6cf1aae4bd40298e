import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { TopicShards } from "../../../../test/support/sharded-topics.ts";
import { reportSeedOnFailure, seeds } from "../../../../test/support/torture.ts";
import { must } from "../../../base/assert.ts";
import type { EncodedDelivery } from "../../../engine/events/encoded-events.ts";
import { sleep } from "../../../ports/sleep.ts";

const EVENTS = 40;

/** Each event of "from" is counted in a key and passed on to "to", in one transaction. */
function consume(world: TopicShards): void {
  const engine = world.all.engine(0);
  const { time, random } = world.all;
  const handle = async ({ deliveryId }: EncodedDelivery): Promise<void> => {
    await sleep(time, random.below(100));
    const conversation = engine.converse();
    try {
      await conversation.begin();
      const events = conversation.eventsIn("global");
      await conversation.namespace("global").keys.set(deliveryId, "x");
      await events.ack(deliveryId);
      await events.publish({ topic: "to", id: deliveryId, payload: "x" }, { allowDuplicate: true });
      await conversation.commit(deliveryId);
    } finally {
      conversation.close();
    }
  };
  const deliver = (delivery: EncodedDelivery): boolean => {
    handle(delivery).catch(() => {});
    return true;
  };
  const ended = (): void => {
    void sleep(time, 50).then(() => world.all.processes[0]?.engine === engine && consume(world));
  };
  const options = { topic: "from", group: "g", credits: 4, batchSize: 1, handlers: 4 };
  engine.events.subscribeEncoded(options, { deliver, ended }).catch(ended);
}

async function run(t: TestContext, seed: number): Promise<void> {
  const world = await TopicShards.start(t, { seed, delayMsMax: 3 });
  const { all } = world;
  const settings = { partitions: 2, ackTimeoutMs: 120, retryBackoffMs: 0, maxAttempts: 1_000 };
  await world.done(world.events.configureTopic("from", settings));
  await world.divide("from", [1, 2]);
  await world.create("to", 2);
  await world.publish("from", EVENTS);
  consume(world);
  for (let step = 0; step < 12; step++) {
    const topic = must(["from", "to"][all.random.below(2)]);
    const shard = all.random.below(3);
    if (step % 2 === 0) all.shards(0).moveTopic({ namespace: "global", topic, shard });
    else await all.restart(shard, all.random.below(2) === 0 ? "kill" : "power loss");
    if (step % 2 === 1 && shard === 0) consume(world);
    await world.done(sleep(all.time, all.random.below(150)));
  }
  const done = () => all.keyCounts().reduce((sum, count) => sum + count);
  for (let n = 0; n < 600 && done() < EVENTS; n++) await all.until(sleep(all.time, 100));
  await all.until(sleep(all.time, 1_000));
  const [{ highWatermark } = {}] = await world.done(world.events.listPartitions("to"));
  const { eventsReady, eventsInFlight } = await world.done(all.engine(0).stats());
  assert.deepEqual([done(), highWatermark, eventsReady], [EVENTS, EVENTS, EVENTS]);
  assert.equal(eventsInFlight, 0);
}

for (const seed of seeds(1, 30)) {
  test(`transactions handle each event once, despite moves and kills, seed ${seed}`, (t) =>
    reportSeedOnFailure(seed, () => run(t, seed)));
}
