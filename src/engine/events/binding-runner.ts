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
import type { BackgroundPacer } from "../../ports/background-pacer.ts";

/** Starts a binding. Returns undefined if that is no longer possible. */
export type BindingStart<Binding> = () => Binding | undefined;

/** Tracks the running bindings. A binding's key changes whenever its definition does. */
export class BindingRunner<Binding extends { stop(): Promise<void> }> {
  readonly running = new Map<string, Binding>();
  readonly #stopping = new Set<Promise<void>>();
  readonly #pacer: BackgroundPacer | undefined;
  /** The wanted bindings that wait for their turn to start. */
  readonly #waiting = new Map<string, BindingStart<Binding>>();
  #isStarting = false;

  /** With a pacer, many bindings start and end over several turns of the event loop. */
  constructor(pacer?: BackgroundPacer) {
    this.#pacer = pacer;
  }

  /** Stops the bindings that are not wanted any more, and starts the missing ones. */
  update(wanted: ReadonlyMap<string, BindingStart<Binding>>): void {
    for (const key of this.running.keys()) if (!wanted.has(key)) this.stop(key);
    this.#waiting.clear();
    this.add(wanted);
  }

  stop(key: string): void {
    const binding = this.running.get(key);
    if (binding === undefined) return;
    this.running.delete(key);
    const stopping = binding.stop().finally(() => this.#stopping.delete(stopping));
    this.#stopping.add(stopping);
  }

  /** Starts the bindings that are missing, and stops none. */
  add(wanted: ReadonlyMap<string, BindingStart<Binding>>): void {
    for (const [key, start] of wanted) if (!this.running.has(key)) this.#waiting.set(key, start);
    if (!this.#isStarting) this.#startWaiting();
  }

  #startWaiting(): void {
    while (this.#waiting.size > 0) {
      const turn = this.#pacer?.admit();
      if (turn === undefined) {
        this.#startNext();
        continue;
      }
      this.#isStarting = true;
      void turn.then(() => {
        this.#isStarting = false;
        this.#startNext();
        this.#startWaiting();
      });
      return;
    }
  }

  #startNext(): void {
    for (const [key, start] of this.#waiting) {
      this.#waiting.delete(key);
      const binding = start();
      if (binding !== undefined) this.running.set(key, binding);
      return;
    }
  }

  /** Resolves when the bindings that were stopped have ended. */
  async stopped(): Promise<void> {
    await Promise.all(this.#stopping);
  }

  /** Stops each binding in its turn of the pacer. No binding may be added meanwhile. */
  async stopAll(): Promise<void> {
    this.#waiting.clear();
    const stopping: Promise<void>[] = [];
    for (const [key, binding] of this.running) {
      const turn = this.#pacer?.admit();
      if (turn !== undefined) await turn;
      // The binding may have ended during the pause.
      if (!this.running.delete(key)) continue;
      const stopped = binding.stop();
      // A failure is thrown below, and must not count as unhandled until then.
      stopped.catch(() => {});
      stopping.push(stopped);
    }
    await Promise.all(stopping);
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
}

/**
 * A binding's membership in its consumer group. If joining fails, `subscriber.ended()` is called.
 */
export class BindingGroupConsumer {
  readonly #options: BindingGroupConsumerOptions;
  readonly #member: Promise<GroupMember | void>;

  constructor(options: BindingGroupConsumerOptions, subscriber: Subscriber) {
    this.#options = options;
    const { model, topic, group, credits, handlers } = options;
    const start = { topic, group, partition: undefined, from: "earliest", replay: false } as const;
    // The events of a delivery fail together, so each event gets its own delivery.
    const flow = { credits, handlers, batchSize: 1 };
    this.#member = model.consumers
      .subscribe({ ...start, ...flow, subscriptionId: undefined, heldIds: undefined }, subscriber)
      .catch((error: unknown) => subscriber.ended(toCronosError(error).message));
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
    const member = await this.#member;
    if (member) await this.#options.model.consumers.leave(member, { kind: "closed" });
  }
}
