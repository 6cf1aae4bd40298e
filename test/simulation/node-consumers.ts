/** The consumers of the node simulation. They join, leave, and ack, nack or ignore deliveries. */
import assert from "node:assert/strict";
import type {
  EncodedDelivery,
  EncodedEventSubscription,
} from "../../src/engine/events/encoded-events.ts";
import type { StoredEvent } from "../../src/engine/events/events-api.ts";
import { decodeEvent } from "../../src/models/events/messages/stored-event.ts";
import type { NodeWorld } from "./node-world.ts";
import { groups, partitionCount, topics } from "./node-world.ts";

const subscriptionsMax = 8;

interface Consumer {
  readonly topic: string;
  readonly group: string;
  readonly partition: number | undefined;
  /** The subscription, or undefined until the database has confirmed it. */
  subscription: EncodedEventSubscription | undefined;
}

interface ReceivedDelivery {
  readonly delivery: EncodedDelivery;
  readonly events: readonly StoredEvent[];
  readonly from: Consumer;
}

export class NodeConsumers {
  readonly #world: NodeWorld;
  #consumers: Consumer[] = [];
  /** The deliveries that have not been settled yet. */
  #inbox: ReceivedDelivery[] = [];
  /** Whether every delivery is acknowledged immediately. */
  #acksImmediately = false;

  constructor(world: NodeWorld) {
    this.#world = world;
    world.onDeath = () => {
      this.#consumers = [];
      this.#inbox = [];
    };
  }

  /** Opens a consumer for each topic and group, and acknowledges all further deliveries. */
  drain(): void {
    this.#acksImmediately = true;
    for (const topic of topics) {
      for (const group of groups) {
        this.#open({ topic, group, partition: undefined, subscription: undefined });
      }
    }
  }

  subscribe(): void {
    const { random } = this.#world;
    if (this.#consumers.length >= subscriptionsMax) return;
    this.#open({
      topic: this.#world.pick(topics),
      group: this.#world.pick(groups),
      partition: random.below(3) === 0 ? random.below(partitionCount) : undefined,
      subscription: undefined,
    });
  }

  unsubscribe(): void {
    const open = this.#consumers.filter(({ subscription }) => subscription !== undefined);
    const consumer = this.#world.pickMaybe(open);
    if (consumer?.subscription === undefined) return;
    this.#forget(consumer);
    this.#world.ask(consumer.subscription.close(), () => {});
  }

  /** Acks or nacks up to `countMax` random deliveries. */
  settle(isOk: boolean, countMax: number): void {
    for (let count = 1 + this.#world.random.below(countMax); count > 0; count--) {
      const handed = this.takeDelivery();
      if (handed !== undefined) this.#settle(handed, isOk);
    }
  }

  /** Removes a random delivery from the inbox without settling it. */
  takeDelivery(): ReceivedDelivery | undefined {
    if (this.#inbox.length === 0) return undefined;
    return this.#inbox.splice(this.#world.random.below(this.#inbox.length), 1)[0];
  }

  #open(consumer: Consumer): void {
    const { topic, group, partition } = consumer;
    const { process, random, db } = this.#world;
    this.#consumers.push(consumer);
    const options = {
      topic,
      group,
      from: "earliest" as const,
      credits: 1 + random.below(30),
      batchSize: 1 + random.below(8),
      ...(partition === undefined ? {} : { partition }),
    };
    const subscriber = {
      deliver: (delivery: EncodedDelivery) => {
        if (process !== this.#world.process) return true;
        this.#world.guard(() => this.#delivered(consumer, delivery));
        return true;
      },
      ended: () => this.#forget(consumer),
    };
    this.#world.ask(
      db.events.subscribeEncoded(options, subscriber),
      (subscription) => {
        consumer.subscription = subscription;
      },
      // The topic may be deleted meanwhile.
      { allowed: ["NOT_FOUND"], error: () => this.#forget(consumer) },
    );
  }

  #forget(consumer: Consumer): void {
    this.#consumers = this.#consumers.filter((each) => each !== consumer);
    this.#inbox = this.#inbox.filter(({ from }) => from !== consumer);
  }

  #delivered(from: Consumer, delivery: EncodedDelivery): void {
    const { model, node, now } = this.#world;
    const { deliveryId, attempt } = delivery;
    const events = delivery.events.map((event) => decodeEvent(event));
    for (const event of events) {
      assert.equal(event.topic, from.topic, "topic of a delivery");
      // Each priority has its own set of partitions, with the same key distribution.
      const keys = event.partition % partitionCount;
      if (from.partition !== undefined) assert.equal(keys, from.partition);
      this.#world.note(`${from.group} ${deliveryId} ${attempt} ${event.topic}/${event.id}`);
      model.delivered(from.group, { deliveryId, attempt, event }, now);
    }
    this.#inbox.push({ delivery, events, from });
    if (this.#acksImmediately) node.clock.soon(() => this.settle(true, 1));
  }

  #settle({ delivery, events, from }: ReceivedDelivery, isOk: boolean): void {
    const { model } = this.#world;
    const { subscription, group } = from;
    const { deliveryId } = delivery;
    if (subscription === undefined) return;
    const states = events.map((event) => model.handed(event));
    const parts = states.map((event) => model.progress(event, group));
    /** These events are being rescheduled while the rest of the delivery is acknowledged. */
    const moving = new Set(parts.filter((_, i) => states[i]?.stored === "unknown"));
    /** An ack can be late, so it only applies to events that have not moved since the delivery. */
    const current = () => parts.filter((progress) => progress.handed.has(deliveryId));
    for (const progress of current()) {
      if (isOk && progress.outcome === "owed") progress.outcome = "free";
    }
    const acknowledging = isOk ? parts : [];
    for (const progress of acknowledging) progress.underway++;
    const answered = (): void => acknowledging.forEach((progress) => progress.underway--);
    this.#world.ask(
      isOk ? subscription.ack(deliveryId) : subscription.nack(deliveryId, "refused"),
      () => {
        answered();
        for (const progress of current()) {
          if (!isOk) progress.failures++;
          else if (moving.has(progress)) {
            progress.outcome = "free";
            progress.handed.clear();
          } else progress.outcome = "settled";
        }
        if (isOk) model.counts.acked += events.length;
      },
      {
        allowed: ["NOT_FOUND"],
        error: (code) => {
          answered();
          if (!isOk) return;
          for (const progress of code === "NOT_FOUND" ? current() : parts) {
            if (code !== "NOT_FOUND") progress.isUnsure = true;
            else if (progress.outcome === "free" && !progress.isUnsure && progress.underway === 0) {
              progress.outcome = "owed";
            }
          }
        },
      },
    );
  }
}
