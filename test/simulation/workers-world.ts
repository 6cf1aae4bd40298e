/**
 * Simulates embedded, remote and third-party workers whose handlers are fast or slow, throw, hang,
 * or crash their process.
 *
 * Each event has a kind that determines what its handlers do, and a history of its handler runs.
 */
import assert from "node:assert/strict";
import { AckStream } from "../../src/client/remote-acks.ts";
import { RemoteSubscription } from "../../src/client/remote-subscription.ts";
import type { Engine } from "../../src/engine/engine.ts";
import type {
  EventDelivery,
  SubscribeOptions,
  WorkOptions,
} from "../../src/engine/events/events-api.ts";
import { Worker } from "../../src/engine/events/worker.ts";
import { SeededRandom } from "../../src/ports/seeded-random.ts";
import { SimulatedClock } from "../../src/ports/simulated-clock.ts";
import { waitForIdle } from "../support/engine-fixture.ts";
import { LoopbackNetwork } from "../support/loopback-network.ts";
import { SimulatedNode } from "../support/simulated-node.ts";
import { ThirdPartyConsumer } from "./foreign-consumer.ts";

export const topic = "t";
export const group = "g";
export const ackTimeoutMs = 2000;
export const maxAttempts = 3;
/** The handler timeout of embedded and remote workers. */
const handlerTimeoutMs = 12_000;
/** The client's longest reconnect backoff, plus some time to connect. */
const reconnectMsMax = 6000;
/** The simulated time after which a running handler's lease is certain to be stored. */
const leaseAfterMs = 200;
const stepMs = 50;
const never = new Promise<never>(() => {});

/** The possible handler behaviours. Repeated entries are picked more often. */
export const handlerKinds = [
  "quick",
  "quick",
  "quick",
  /** The handler runs longer than the ack timeout. */
  "slow",
  /** The handler throws on the first attempt. */
  "flaky",
  "throwing",
  "hanging",
  /** The handler crashes its process. */
  "deadly",
] as const;
export type HandlerKind = (typeof handlerKinds)[number];
const survivable = handlerKinds.filter((kind) => kind !== "deadly");

/** One run of a handler on an event. */
export interface HandlerRun {
  readonly attempt: number;
  readonly from: number;
  readonly by: string;
  /** Whether the consumer ignores revocations, like third-party clients, so runs may overlap. */
  readonly isDeaf: boolean;
  /** Whether the handler runs in the database's process. */
  readonly isLocal: boolean;
  to: number | undefined;
  /** Whether the consumer has died or knows that it no longer owns the event. */
  isGivenUp: boolean;
  /** The time at which the handler's process died, because of this event or another. */
  killedAt: number | undefined;
  /** Whether the database may have missed the run's outcome because it was killed too. */
  isUnnoticed: boolean;
  /** Whether the database was killed so soon after the start that no lease was stored. */
  isUnleased: boolean;
}

export interface TrackedEvent {
  readonly id: string;
  readonly kind: HandlerKind;
  readonly runs: HandlerRun[];
  isAcknowledged: boolean;
}

/** A simulated process that runs handlers. Its clock stops when the process dies. */
interface Consumer {
  readonly name: string;
  readonly clock: SimulatedClock;
  readonly isDeaf: boolean;
  readonly runs: Set<HandlerRun>;
  /** Whether the process has died. */
  isGone: boolean;
  /** Closes the consumer and resolves when its handlers have finished. */
  close(): Promise<void>;
  /** Breaks the connection. The consumer reconnects. */
  cut(): void;
  /** Breaks the connection permanently. */
  end(): void;
}

export class WorkersWorld {
  readonly random: SeededRandom;
  readonly node: SimulatedNode;
  readonly events = new Map<string, TrackedEvent>();
  /** Whether the run has third-party consumers, whose activity the server can only infer. */
  readonly hasForeign: boolean;
  /** The restriction that keeps the database from being killed in this run, if any. */
  readonly #calm: "no consumers in it" | "no deadly events" | undefined;
  readonly #network = new LoopbackNetwork();
  #db: Engine | undefined;
  #consumers: Consumer[] = [];
  /** The consumers that are closing but still have running handlers. */
  readonly #closing = new Set<Consumer>();
  #names = 0;
  /** When the database was started, or is to be started, after the last kill. */
  #startAt = -Infinity;
  #failure: unknown;

  constructor(seed: number) {
    this.random = new SeededRandom(seed);
    this.hasForeign = this.random.below(2) === 0;
    this.#calm = this.#pick(["no consumers in it", "no deadly events", undefined]);
    const settings = { ackTimeoutMs, maxRetries: maxAttempts - 1, retryBackoffMs: 200 };
    this.node = new SimulatedNode(seed, { ...settings, partitionCount: 2 });
  }

  get db(): Engine {
    assert.ok(this.#db !== undefined);
    return this.#db;
  }

  get now(): number {
    return this.node.clock.now();
  }

  get consumers(): number {
    return this.#consumers.length;
  }

  /** Waits until the database runs. */
  async up(): Promise<void> {
    while (this.#db === undefined) await this.#step();
  }

  async open(): Promise<void> {
    this.#db = await this.node.open();
    this.#network.up(this.#db.events);
  }

  async publish(count: number): Promise<void> {
    await this.up();
    const batch = Array.from({ length: count }, () => {
      const id = `e${this.events.size}`;
      const kind = this.#pick(this.#calm === "no deadly events" ? survivable : handlerKinds);
      this.events.set(id, { id, kind, runs: [], isAcknowledged: false });
      return { topic, id, at: this.now + this.random.below(3000), payload: kind };
    });
    await this.db.events.publishBatch(batch);
  }

  addConsumer(): void {
    const name = `c${this.#names++}`;
    const concurrency = 1 + this.random.below(4);
    const kind = this.random.below(this.hasForeign ? 3 : 2);
    const isLocal = kind === 0 && this.#calm !== "no consumers in it" && this.#db !== undefined;
    if (isLocal) this.#consumers.push(this.#local(name, concurrency));
    else if (kind < 2) this.#consumers.push(this.#remote(name, concurrency));
    else this.#consumers.push(this.#foreign(name, concurrency));
  }

  /** Closes a random consumer gracefully, letting its handlers finish. */
  closeConsumer(): void {
    const consumer = this.#pickConsumer();
    if (consumer === undefined) return;
    this.#consumers = this.#consumers.filter((other) => other !== consumer);
    this.#closing.add(consumer);
    void consumer.close().then(() => this.#closing.delete(consumer));
  }

  cutConnection(): void {
    this.#pickConsumer()?.cut();
  }

  /** Kills the database's process, including its embedded workers. */
  kill(): void {
    if (this.#calm !== undefined) return;
    this.#db = undefined;
    this.#network.down();
    // The latest acks and nacks of remote consumers may be lost, so their outcome is unknown.
    const runs = [...this.events.values()].flatMap((event) => event.runs);
    for (const run of runs) {
      const end = run.to ?? run.killedAt ?? this.now;
      if (!run.isLocal && end >= this.now - ackTimeoutMs) run.isUnnoticed = true;
      if (run.from > this.now - leaseAfterMs) run.isUnleased = true;
    }
    for (const consumer of [...this.#consumers, ...this.#closing]) {
      if (consumer.clock === this.node.clock) this.#forget(consumer);
    }
    this.node.die("kill");
    this.#startAt = this.now + this.random.below(2) * this.random.below(4000);
  }

  async advance(ms: number): Promise<void> {
    for (let left = ms; left > 0; left -= stepMs) await this.#step();
    this.rethrow();
  }

  /** Throws the first fault that a handler found. */
  rethrow(): void {
    if (this.#failure !== undefined) throw this.#failure;
  }

  async #step(): Promise<void> {
    if (this.#db === undefined && this.now >= this.#startAt) await this.open();
    await this.node.clock.advance(stepMs);
    for (const { clock } of [...this.#consumers, ...this.#closing]) {
      if (clock !== this.node.clock) await clock.advance(stepMs);
    }
    await waitForIdle();
  }

  #local(name: string, concurrency: number): Consumer {
    const { clock } = this.node;
    const runs = new Set<HandlerRun>();
    const options = { topic, group, concurrency, timeoutMs: handlerTimeoutMs, onFailure: () => {} };
    const own = { name, clock, runs, isDeaf: false, isGone: false };
    const consumer = { ...own, close: () => worker.close(), cut: () => {}, end: () => {} };
    const worker = this.db.events.work(options, (event) => this.#handle(consumer, event));
    return consumer;
  }

  #remote(name: string, concurrency: number): Consumer {
    const clock = new SimulatedClock(this.now);
    const { calls, cut, end } = this.#network.connect();
    const acks = new AckStream(calls);
    const nothing = (): void => {};
    const subscribe = (options: SubscribeOptions): RemoteSubscription => {
      const parts = { calls, acks, clock, handlers: concurrency, ended: nothing, warn: nothing };
      return new RemoteSubscription(options, parts);
    };
    const options: WorkOptions = {
      topic,
      group,
      concurrency,
      timeoutMs: handlerTimeoutMs,
      onFailure: nothing,
    };
    const own = { name, clock, runs: new Set<HandlerRun>(), isDeaf: false, isGone: false };
    const consumer = { ...own, close: () => worker.close(), cut, end };
    const parts = { clock, subscribe, warn: nothing, onClosed: nothing };
    const worker = new Worker(options, (event) => this.#handle(consumer, event), parts);
    return consumer;
  }

  #foreign(name: string, concurrency: number): Consumer {
    const clock = new SimulatedClock(this.now);
    const { calls, cut, end } = this.#network.connect();
    const credits = this.random.below(2) === 0 ? 0 : concurrency + this.random.below(20);
    const options = { calls, clock, concurrency, credits, topic, group };
    const client = new ThirdPartyConsumer(options, (event) => this.#handle(consumer, event));
    const own = { name, clock, runs: new Set<HandlerRun>(), isDeaf: true, isGone: false };
    const consumer = { ...own, close: () => client.close(), cut, end };
    return consumer;
  }

  async #handle(
    consumer: Consumer,
    event: Pick<EventDelivery, "id" | "attempt" | "signal">,
  ): Promise<void> {
    // Code of a dead process does not run.
    if (consumer.isGone) return never;
    const worked = this.events.get(event.id);
    assert.ok(worked !== undefined);
    const run: HandlerRun = {
      attempt: event.attempt,
      from: this.now,
      by: consumer.name,
      isDeaf: consumer.isDeaf,
      isLocal: consumer.clock === this.node.clock,
      to: undefined,
      killedAt: undefined,
      isUnnoticed: consumer.clock !== this.node.clock && this.#mayBeReconnecting(),
      isUnleased: false,
      isGivenUp: false,
    };
    this.#guard(() => checkAlone(worked, run));
    worked.runs.push(run);
    consumer.runs.add(run);
    event.signal.addEventListener("abort", () => {
      run.isGivenUp = true;
    });
    try {
      await this.#work(consumer, worked, event.attempt);
    } finally {
      run.to = this.now;
      consumer.runs.delete(run);
    }
  }

  async #work(consumer: Consumer, { kind }: TrackedEvent, attempt: number): Promise<void> {
    const sleep = (ms: number) => new Promise<void>((resolve) => consumer.clock.after(ms, resolve));
    await sleep(this.random.below(100));
    // Third-party clients do not request more time.
    if (kind === "slow") await sleep(this.random.below(consumer.isDeaf ? 1000 : 8000));
    if (kind === "throwing" || (kind === "flaky" && attempt === 1)) throw new Error(kind);
    if (kind === "deadly") this.#die(consumer);
    if (kind === "hanging" || kind === "deadly") await never;
  }

  /** Kills the process of a consumer. */
  #die(consumer: Consumer): void {
    if (consumer.clock === this.node.clock) return this.kill();
    this.#forget(consumer);
    consumer.end();
  }

  /** Reports whether remote consumers may still be reconnecting after the last kill. */
  #mayBeReconnecting(): boolean {
    return this.now < this.#startAt + reconnectMsMax;
  }

  #forget(consumer: Consumer): void {
    this.#consumers = this.#consumers.filter((other) => other !== consumer);
    this.#closing.delete(consumer);
    consumer.isGone = true;
    for (const run of consumer.runs) {
      if (!run.isGivenUp) run.killedAt = this.now;
      run.isUnnoticed ||= !run.isLocal && this.#mayBeReconnecting();
      run.isGivenUp = true;
    }
  }

  #pickConsumer(): Consumer | undefined {
    return this.#consumers[this.random.below(Math.max(1, this.#consumers.length))];
  }

  #pick<T>(all: readonly T[]): T {
    return all[this.random.below(all.length)] as T;
  }

  #guard(run: () => void): void {
    try {
      run();
    } catch (error) {
      this.#failure ??= error;
    }
  }
}

/** Asserts that no other running handler believes that it owns the event. */
function checkAlone({ id, kind, runs }: TrackedEvent, run: HandlerRun): void {
  if (run.isDeaf) return;
  const other = runs.find(({ to, isGivenUp, isDeaf, isUnleased }) => {
    return to === undefined && !isGivenUp && !isDeaf && !isUnleased;
  });
  const both = `${other?.by} since ${other?.from} and ${run.by} since ${run.from}`;
  assert.ok(other === undefined, `${id} (${kind}) is with ${both} at once`);
}
