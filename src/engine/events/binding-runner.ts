/**
 * What bindings to time series and to documents share. A binding consumes a topic in a group of its
 * own (bound-groups.ts), and writes each due event in the operation that acknowledges it, so
 * exactly once. An event that cannot be written is a failed delivery: it is retried, and then
 * becomes a dead letter of the group.
 */
import { toCronosError } from "../../base/errors.ts";
import type { Outcome } from "../../models/events/deliveries/settler.ts";
import type { EventsModel } from "../../models/events/events-model.ts";
import type { Delivery, Member, Subscriber } from "../../models/events/groups/group.ts";
import type { TopicRef } from "../../models/events/messages/topic-ref.ts";

/** The bindings that are running, by a key that changes with their definition. */
export class BindingRunner<Binding extends { stop(): Promise<void> }> {
  readonly running = new Map<string, Binding>();

  /** Stops the bindings that are not wanted any more, and starts the missing ones. */
  update(wanted: ReadonlyMap<string, () => Binding>): void {
    const { running } = this;
    for (const [key, binding] of running) {
      if (wanted.has(key)) continue;
      running.delete(key);
      void binding.stop();
    }
    for (const [key, start] of wanted) if (!running.has(key)) running.set(key, start());
  }

  async stopAll(): Promise<void> {
    const bindings = [...this.running.values()];
    this.running.clear();
    await Promise.all(bindings.map((binding) => binding.stop()));
  }
}

export interface BoundMemberOptions {
  readonly model: EventsModel;
  readonly topic: TopicRef;
  readonly group: string;
  /** Limit of events that are delivered and not written yet. */
  readonly credits: number;
  /** Events that are written at the same time. The timeout of the others has not started. */
  readonly handlers: number;
  readonly warn: (message: string) => void;
}

/** A binding as the member of its group. If it cannot join, `subscriber.ended()` is called. */
export class BoundMember {
  readonly #options: BoundMemberOptions;
  readonly #member: Promise<Member | void>;

  constructor(options: BoundMemberOptions, subscriber: Subscriber) {
    this.#options = options;
    const { model, topic, group, credits, handlers } = options;
    const start = { topic, group, partition: undefined, from: "earliest", replay: false } as const;
    // The events of a delivery fail together, so each has its own.
    const flow = { credits, handlers, batchSize: 1 };
    this.#member = model.consumers
      .subscribe({ ...start, ...flow, subscriptionId: undefined, heldIds: undefined }, subscriber)
      .catch((error: unknown) => subscriber.ended(toCronosError(error).message));
  }

  /** A failure is only logged: the event is delivered again after its timeout. */
  settle(delivery: Delivery, outcome: Outcome): void {
    const { model, warn } = this.#options;
    model.consumers.settle(delivery, outcome).catch((error: unknown) => {
      warn(toCronosError(error).message);
    });
  }

  async leave(): Promise<void> {
    const member = await this.#member;
    if (member) await this.#options.model.consumers.leave(member, { kind: "closed" });
  }
}
