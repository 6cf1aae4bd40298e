/**
 * Code shared by time-series bindings and document bindings. A binding consumes a topic in its own
 * group (bound-groups.ts). It writes each event in the transaction that acknowledges it, so the
 * write happens exactly once. If the write fails, the event is retried and eventually becomes a
 * dead letter.
 */
import { toCronosError } from "../../base/errors.ts";
import type { DeliveryOutcome } from "../../models/events/deliveries/delivery-outcome-writer.ts";
import type { EventsModel } from "../../models/events/events-model.ts";
import type { Delivery, GroupMember, Subscriber } from "../../models/events/groups/group.ts";
import type { TopicRef } from "../../models/events/messages/topic-ref.ts";

/** Tracks the running bindings. A binding's key changes whenever its definition does. */
export class BindingRunner<Binding extends { stop(): Promise<void> }> {
  readonly running = new Map<string, Binding>();
  readonly #stopping = new Set<Promise<void>>();

  /** Stops the bindings that are not wanted any more, and starts the missing ones. */
  update(wanted: ReadonlyMap<string, () => Binding>): void {
    const { running } = this;
    for (const [key, binding] of running) {
      if (wanted.has(key)) continue;
      running.delete(key);
      const stopping = binding.stop().finally(() => this.#stopping.delete(stopping));
      this.#stopping.add(stopping);
    }
    for (const [key, start] of wanted) if (!running.has(key)) running.set(key, start());
  }

  /** Resolves when the bindings that update() has stopped have ended. */
  async stopped(): Promise<void> {
    await Promise.all(this.#stopping);
  }

  async stopAll(): Promise<void> {
    const bindings = [...this.running.values()];
    this.running.clear();
    await Promise.all(bindings.map((binding) => binding.stop()));
  }
}

export interface BindingGroupConsumerOptions {
  readonly model: EventsModel;
  readonly topic: TopicRef;
  readonly group: string;
  /** The maximum number of events that are delivered but not yet written. */
  readonly credits: number;
  /**
   * The number of events written concurrently. The timeout of a buffered event has not started yet.
   */
  readonly handlers: number;
  readonly warn: (message: string) => void;
  /** Delays joining, because a start opens all bindings at once. */
  readonly turn?: Promise<void> | undefined;
}

/**
 * A binding's membership in its consumer group. If joining fails, `subscriber.ended()` is called.
 */
export class BindingGroupConsumer {
  readonly #options: BindingGroupConsumerOptions;
  readonly #member: Promise<GroupMember | void>;
  #hasLeft = false;

  constructor(options: BindingGroupConsumerOptions, subscriber: Subscriber) {
    this.#options = options;
    const { model, topic, group, credits, handlers, turn } = options;
    const start = { topic, group, partition: undefined, from: "earliest", replay: false } as const;
    // The events of a delivery fail together, so each event gets its own delivery.
    const flow = { credits, handlers, batchSize: 1 };
    const request = { ...start, ...flow, subscriptionId: undefined, heldIds: undefined };
    const join = (): Promise<GroupMember> => model.consumers.subscribe(request, subscriber);
    const joined = turn?.then(() => (this.#hasLeft ? undefined : join())) ?? join();
    this.#member = joined.catch((error: unknown) => subscriber.ended(toCronosError(error).message));
  }

  /**
   * Acknowledges or rejects a delivery. Errors are only logged, because the event is redelivered
   * after its timeout.
   */
  settle(delivery: Delivery, outcome: DeliveryOutcome): void {
    const { model, warn } = this.#options;
    model.responses.settle(delivery, outcome).catch((error: unknown) => {
      warn(toCronosError(error).message);
    });
  }

  async leave(): Promise<void> {
    this.#hasLeft = true;
    const member = await this.#member;
    if (member) await this.#options.model.consumers.leave(member, { kind: "closed" });
  }
}
