/** Helpers for testing topics on simulated shards through the events API of the meta shard. */
import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import type {
  EncodedDelivery,
  EncodedSubscribeOptions,
  EncodedEventSubscriber,
} from "../../src/engine/events/encoded-events.ts";
import type { NamespaceEventsApi } from "../../src/engine/events/events-service.ts";
import type { RemoteTransactionEvents } from "../../src/engine/library/async-transaction-api.ts";
import { sleep } from "../../src/ports/sleep.ts";
import {
  shardOfEachPartition,
  partitionsOnShard,
} from "../../src/sharding/topics/routing/topic-location.ts";
import { decodeEvent } from "../../src/models/events/messages/stored-event.ts";
import { SimulatedShards } from "./simulated-shards.ts";
import type { SimulatedShardsOptions } from "./simulated-shards.ts";

/** A subscriber that records its deliveries and notifications. */
export class Inbox implements EncodedEventSubscriber {
  readonly deliveries: EncodedDelivery[] = [];
  readonly notifications: string[] = [];
  hasCapacity = true;

  get ids(): string[] {
    return this.deliveries.flatMap(({ events }) => events.map((each) => decodeEvent(each).id));
  }

  deliver(delivery: EncodedDelivery): boolean {
    this.deliveries.push({ ...delivery, deliveryId: delivery.deliveryId });
    return this.hasCapacity;
  }

  revoked(_delivery: EncodedDelivery, reason: string): void {
    this.notifications.push(`revoked: ${reason}`);
  }

  ended(reason: string, how?: { readonly isPassing: boolean }): void {
    this.notifications.push(`${how?.isPassing === true ? "paused" : "ended"}: ${reason}`);
  }
}

export class TopicShards {
  readonly all: SimulatedShards;

  constructor(all: SimulatedShards) {
    this.all = all;
  }

  static async start(
    t: TestContext,
    plan: Partial<SimulatedShardsOptions> = {},
  ): Promise<TopicShards> {
    return new TopicShards(await SimulatedShards.start(t, { count: 3, balancer: "off", ...plan }));
  }

  get events(): NamespaceEventsApi {
    return this.all.engine(0).events;
  }

  /** Advances simulated time until the promise settles. */
  done<T>(promise: Promise<T>): Promise<T> {
    return this.all.until(promise, 1);
  }

  pass(ms: number): Promise<void> {
    return this.all.time.advance(ms);
  }

  model(shard: number) {
    return this.all.engine(shard).shardParts.topics.model;
  }

  shardOf(topic: string): number {
    return this.model(0).catalog.get(topic).away ?? 0;
  }

  /** Publishes events with the ids `<topic>-<n>`. They are due immediately unless `in` is set. */
  publish(topic: string, count: number, { from = 0, bytes = 1, ...more } = {} as Publishing) {
    const events = Array.from({ length: count }, (_, n) => {
      return { topic, id: `${topic}-${from + n}`, payload: "x".repeat(bytes), ...more };
    });
    return this.done(this.events.publishBatch(events));
  }

  /** Creates a single-partition topic on the given shard. */
  async create(topic: string, shard: number): Promise<void> {
    await this.done(this.events.configureTopic(topic, { partitions: 1 }));
    await this.move(topic, shard);
  }

  async move(topic: string, shard: number, namespace = "global"): Promise<void> {
    this.all.shards(0).moveTopic({ namespace, topic, shard });
    assert.equal(await this.waitForMove(), undefined);
  }

  /** Creates the topic if necessary and moves partition i to shard `homes[i]`. */
  async divide(topic: string, homes: readonly number[]): Promise<void> {
    await this.done(this.events.configureTopic(topic, { partitions: homes.length }));
    for (const shard of new Set(homes)) {
      const partitions = partitionsOnShard(homes, shard);
      this.all.shards(0).moveTopic({ namespace: "global", topic, shard, partitions });
      assert.equal(await this.waitForMove(), undefined);
    }
  }

  homesOf(topic: string): readonly number[] {
    return shardOfEachPartition(this.model(0).catalog.get(topic));
  }

  /** Returns the events API that clients of the shard's process use. */
  eventsAt(shard: number): NamespaceEventsApi {
    return this.all.engine(shard).events;
  }

  /** Waits for the current move to finish, and returns its error message if it failed. */
  async waitForMove(): Promise<string | undefined> {
    const { placer } = this.all.shards(0);
    for (let ms = 0; placer.isMoving; ms++) {
      assert.ok(ms < 60_000, "The move hangs");
      await this.pass(1);
    }
    await this.all.settle();
    return placer.problem;
  }

  async subscribe(options: EncodedSubscribeOptions, at = 0) {
    const inbox = new Inbox();
    const subscription = await this.done(this.eventsAt(at).subscribeEncoded(options, inbox));
    await this.pass(20);
    return { inbox, subscription };
  }

  /** Runs event operations in a transaction, without advancing the clock. */
  async transact(
    run: (events: RemoteTransactionEvents) => Promise<unknown>,
    at = 0,
  ): Promise<void> {
    const conversation = this.all.engine(at).converse();
    try {
      await conversation.begin();
      await run(conversation.eventsIn("global"));
      await conversation.commit();
    } finally {
      conversation.close();
    }
  }

  rest(ms: number): Promise<void> {
    return this.all.until(sleep(this.all.time, ms));
  }

  /** Returns the number of event blocks on each shard. */
  blockCounts(): number[] {
    return [...this.all.storages.keys()].map((shard) => {
      return [...this.all.engine(shard).shardParts.shard.tip.range("E\x03", "E\x04")].length;
    });
  }
}

interface Publishing {
  readonly from?: number;
  readonly bytes?: number;
  readonly in?: number;
  readonly meta?: Record<string, string>;
  readonly priority?: number;
}
