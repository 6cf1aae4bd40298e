/**
 * Topics and their partitions move between shards while they are published to and consumed in all
 * processes, and processes are killed. One topic has priorities, and one has partition keys.
 * One writer uses RESP transactions.
 *
 * No event that was acknowledged is lost or stored twice, none comes early, and none comes again
 * after its acknowledgement. Without kills, none comes twice at all.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import type { EncodedDelivery } from "../../src/engine/events/encoded-events.ts";
import { decodeEvent } from "../../src/models/events/messages/stored-event.ts";
import { sleep } from "../../src/ports/sleep.ts";
import { TopicShards } from "../support/sharded-topics.ts";
import { reportSeedOnFailure, seeds } from "../support/torture.ts";

const topics = ["a", "b", "c"];
const STEPS = 60;

class Run {
  readonly published = new Set<string>();
  /** The delivery count of each event id, and the ids whose acknowledgement was confirmed. */
  readonly deliveries = new Map<string, number>();
  readonly acknowledged = new Set<string>();
  readonly faults: string[] = [];
  isOver = false;
  readonly #world: TopicShards;

  constructor(world: TopicShards) {
    this.#world = world;
  }

  get #anywhere() {
    return this.#world.eventsAt(this.#world.all.random.below(3));
  }

  /** Publishes batches, retrying each until it is confirmed. */
  async publish(writer: number): Promise<void> {
    const { random, time } = this.#world.all;
    for (let batch = 0; !this.isOver; batch++) {
      const events = Array.from({ length: 1 + random.below(4) }, (_, n) => {
        const topic = topics[random.below(topics.length)] ?? "";
        const at = time.now() + random.below(300);
        const priority = topic === "a" ? random.below(2) : 0;
        return { topic, id: `${writer}.${batch}.${n}`, payload: "x", at, priority };
      });
      // A retry uses different partition keys, and must still be detected as a duplicate.
      const keyed = () => {
        return events.map((event) => {
          const hasKey = event.topic === "b" && batch > 10;
          return hasKey ? { ...event, meta: { partition_key: random.below(9) } } : event;
        });
      };
      const call = () => {
        return writer === 2 ? this.#inTransaction(events) : this.#anywhere.publishBatch(keyed());
      };
      const send = () => this.#tried(call);
      if (random.below(4) === 0) void send();
      while (!(await send())) await sleep(time, 20);
      for (const { id } of events) this.published.add(id);
      await sleep(time, random.below(30));
    }
  }

  async #inTransaction(events: readonly { topic: string; id: string; at: number }[]) {
    const { all } = this.#world;
    const commands = events.map(({ topic, id, at }) => `EVENT.PUBLISH ${topic} ${id} AT ${at} x`);
    const [begin, end] = all.random.below(2) === 0 ? ["MULTI", "EXEC"] : ["BEGIN", "COMMIT"];
    const replies = await all.connect(all.random.below(3)).pipeline(begin, ...commands, end);
    assert.match(String(replies.at(-1)), /^(?:OK$|partition)/);
    await sleep(all.time, 150);
  }

  /** Consumes the topic through a shard's process for as long as that process runs. */
  async consume(topic: string, shard: number): Promise<void> {
    const events = this.#world.eventsAt(shard);
    const again = (): void => {
      void sleep(this.#world.all.time, 50).then(() => this.consume(topic, shard).catch(again));
    };
    const subscriber = { deliver: (each: EncodedDelivery) => this.#handle(each), ended: again };
    const options = { topic, group: "g", credits: 5, batchSize: 1, handlers: 5 };
    await events.subscribeEncoded(options, subscriber).catch(again);
  }

  #handle({ deliveryId, events: [event] }: EncodedDelivery): boolean {
    const { random, time } = this.#world.all;
    const { id, at } = decodeEvent(event as NonNullable<typeof event>);
    if (at > time.now()) this.faults.push(`${id} is early`);
    if (this.acknowledged.has(id)) this.faults.push(`${id} comes after its acknowledgement`);
    this.deliveries.set(id, (this.deliveries.get(id) ?? 0) + 1);
    void sleep(time, random.below(40)).then(async () => {
      const isDone = await this.#tried(() =>
        this.#anywhere.settleEncoded(deliveryId, { ok: true }),
      );
      // A delivery sent before the acknowledgement may still be in flight.
      if (isDone) await sleep(time, 10).then(() => this.acknowledged.add(id));
    });
    return true;
  }

  /** Reports whether a call succeeded, allowing for killed processes, which never reply. */
  async #tried(call: () => Promise<unknown>): Promise<boolean> {
    const answered = Promise.resolve().then(call);
    const late = sleep(this.#world.all.time, 3_000).then(() => false);
    return Promise.race([
      answered.then(
        () => true,
        () => false,
      ),
      late,
    ]);
  }
}

async function run(t: TestContext, seed: number, kills: boolean): Promise<void> {
  const world = await TopicShards.start(t, { seed, delayMsMax: 3 });
  const { all } = world;
  const { random } = all;
  for (const topic of topics) {
    await world.done(
      world.events.configureTopic(topic, {
        partitions: 4,
        ackTimeoutMs: 2_000,
        maxAttempts: 1_000,
      }),
    );
  }
  const state = new Run(world);
  const consume = (at: number): void => topics.forEach((topic) => void state.consume(topic, at));
  const writers = [0, 1, 2].map((writer) => state.publish(writer));
  [0, 1].forEach(consume);
  for (let step = 0; step < STEPS; step++) {
    const topic = topics[random.below(topics.length)] ?? "";
    const some = [0, 1, 2, 3].filter(() => random.below(2) === 0);
    const partitions = random.below(4) === 0 ? undefined : some;
    all.shards(0).moveTopic({ namespace: "global", topic, shard: random.below(3), partitions });
    await world.pass(random.below(80));
    if (!kills || random.below(2) === 0) continue;
    const shard = random.below(3);
    await all.restart(shard, random.below(2) === 0 ? "kill" : "power loss");
    if (shard < 2) consume(shard);
  }
  state.isOver = true;
  await all.until(Promise.all(writers), 50);
  await all.time.advance(kills ? 30_000 : 3_000);
  assert.deepEqual(state.faults, []);
  assert.deepEqual(new Set(state.deliveries.keys()), state.published);
  if (!kills)
    assert.deepEqual(
      [...state.deliveries].filter(([, count]) => count > 1),
      [],
    );
  const partitions = await world.done(world.events.listPartitions());
  assert.equal(
    partitions.reduce((sum, each) => sum + each.highWatermark, 0),
    state.published.size,
  );
  const { eventsPending, eventsReady, eventsInFlight } = await world.done(all.engine(0).stats());
  assert.deepEqual([eventsPending, eventsReady, eventsInFlight], [0, 0, 0]);
}

for (const seed of seeds(1, 30)) {
  test(`topics move, and each event is delivered once, seed ${seed}`, (t) =>
    reportSeedOnFailure(seed, () => run(t, seed, false)));
  test(`topics move while processes are killed, seed ${seed}`, (t) =>
    reportSeedOnFailure(seed, () => run(t, seed, true)));
}
