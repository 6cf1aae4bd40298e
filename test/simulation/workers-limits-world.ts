/**
 * Simulates embedded and remote workers of a group with limits. Each handler checks at its start
 * that the limits allow it to run and that its job has not been acknowledged.
 */
import assert from "node:assert/strict";
import { AckStream } from "../../src/client/remote-acks.ts";
import { RemoteSubscription } from "../../src/client/remote-subscription.ts";
import type { Engine } from "../../src/engine/engine.ts";
import type { EventDelivery, SubscribeOptions } from "../../src/engine/events/events-api.ts";
import { Worker } from "../../src/engine/events/worker.ts";
import type {
  GroupLimits,
  ConcurrencyAndRateLimits,
} from "../../src/models/events/groups/group-limits.ts";
import { SeededRandom } from "../../src/ports/seeded-random.ts";
import { SimulatedClock } from "../../src/ports/simulated-clock.ts";
import { waitForIdle } from "../support/engine-fixture.ts";
import { LoopbackNetwork } from "../support/loopback-network.ts";
import { SimulatedNode } from "../support/simulated-node.ts";

export const topic = "t";
export const group = "g";
export const day = 86_400_000;
const ackTimeoutMs = 2000;
const stepMs = 100;
/** The maximum delay between the server's dispatch of an event and the start of its handler. */
const travelMs = 2 * stepMs;
const never = new Promise<never>(() => {});
const nothing = (): void => {};

/** One version of an event. Each publish creates a job, whose number is the payload. */
export interface Job {
  readonly id: string;
  readonly key: string;
  starts: number;
  /** Whether an ack() of the job has resolved. */
  isAcknowledged: boolean;
  /** Whether the job was cancelled or replaced. */
  isWithdrawn: boolean;
}

interface Run {
  readonly job: Job;
  readonly from: number;
  readonly by: Process;
  isRunning: boolean;
}

/** A simulated worker process. Its clock stops when the process dies. */
interface Process {
  readonly name: string;
  readonly clock: SimulatedClock;
  isGone: boolean;
  isClosing: boolean;
  close(): Promise<void>;
  cut(): void;
  end(): void;
}

export class LimitsWorld {
  readonly random: SeededRandom;
  readonly jobs: Job[] = [];
  readonly runs: Run[] = [];
  readonly #node: SimulatedNode;
  readonly #network = new LoopbackNetwork();
  readonly #shape: GroupLimits;
  /** The limits that were declared, and when the next declaration had replaced them. */
  readonly #declared: { readonly limits: GroupLimits; until: number }[] = [];
  #processes: Process[] = [];
  #names = 0;
  #db: Engine | undefined;
  #failure: unknown;

  constructor(seed: number) {
    this.random = new SeededRandom(seed);
    const settings = { ackTimeoutMs, maxRetries: 100, retryBackoffMs: 200, partitionCount: 2 };
    this.#node = new SimulatedNode(seed, settings);
    const perKey = this.#someLimits(1);
    const hasKeys = Object.keys(perKey).length > 0;
    const whole = this.#someLimits(3);
    const others = hasKeys ? { perKey: { tag: "k", ...perKey } } : { concurrency: 2 };
    this.#shape = { ...others, ...whole };
  }

  get db(): Engine {
    assert.ok(this.#db !== undefined);
    return this.#db;
  }

  get now(): number {
    return this.#node.clock.now();
  }

  get workers(): number {
    return this.#processes.filter(({ isClosing }) => !isClosing).length;
  }

  async open(): Promise<void> {
    this.#db = await this.#node.open();
    this.#network.up(this.#db.events);
  }

  /** Declares the group's limits. By default they are usually unchanged, and sometimes varied. */
  async declare(limits = this.#nextLimits()): Promise<void> {
    const before = this.#declared.at(-1);
    this.#declared.push({ limits, until: Number.POSITIVE_INFINITY });
    await this.db.events.configureTopic(topic, { ackTimeoutMs });
    await this.db.events.limitGroup(group, topic, limits);
    if (before !== undefined) before.until = this.now;
  }

  async publish(count: number): Promise<void> {
    for (let left = count; left > 0; left--) {
      const delayMs = this.random.below(this.#pick([1, 1, 3000, 40 * day]));
      await this.#publish(`e${this.jobs.length}`, this.#pick(["ann", "bob", "cem"]), delayMs);
    }
  }

  async replace(): Promise<void> {
    const job = this.#someJob();
    if (job !== undefined && (await this.#publish(job.id, job.key, 0))) job.isWithdrawn = true;
  }

  async cancel(): Promise<void> {
    const job = this.#someJob();
    if (job === undefined) return;
    if ((await this.db.events.cancel({ topic, ids: [job.id] })) > 0) job.isWithdrawn = true;
  }

  /** Starts a worker process, which first declares the limits, as every worker does. */
  async addWorker(limits?: GroupLimits): Promise<void> {
    await this.declare(limits);
    const isLocal = this.random.below(3) === 0;
    const clock = isLocal ? this.#node.clock : new SimulatedClock(this.now);
    const options = { topic, group, concurrency: 1 + this.random.below(4), onFailure: nothing };
    const { calls, cut, end } = this.#network.connect();
    const own = { name: `w${this.#names++}`, clock, isGone: false, isClosing: false };
    const process = { ...own, cut, end, close: () => worker.close() };
    const handler = (event: EventDelivery): Promise<void> => this.#handle(process, event);
    const parts = { calls, acks: new AckStream(calls), clock, warn: nothing, ended: nothing };
    const subscribe = (asked: SubscribeOptions): RemoteSubscription => {
      return new RemoteSubscription(asked, { ...parts, handlers: options.concurrency });
    };
    const worker = isLocal
      ? this.db.events.work(options, handler)
      : new Worker(options, handler, { ...parts, subscribe, onClosed: nothing });
    this.#processes.push(process);
  }

  /** Closes, crashes or disconnects a random worker. */
  disturbWorker(): void {
    const process = this.#pick(this.#processes);
    if (process === undefined) return;
    const how = this.#pick(["close", "crash", "cut"]);
    if (how === "cut") process.cut();
    else if (how === "crash" && process.clock !== this.#node.clock) this.#end(process);
    else {
      process.isClosing = true;
      void process.close();
    }
  }

  /** Kills the database, possibly in the middle of a write, and restarts it. */
  async kill(): Promise<void> {
    await waitForIdle(this.random.below(8));
    this.#db = undefined;
    this.#network.down();
    for (const process of this.#processes) {
      if (process.clock === this.#node.clock) this.#end(process);
    }
    this.#node.die(this.#pick(["kill", "power loss"]));
    await this.advance(this.random.below(2) * this.random.below(3000));
    await this.open();
  }

  async advance(ms: number): Promise<void> {
    for (let left = ms; left > 0; left -= stepMs) await this.#step(stepMs);
  }

  /** Skips days in one step. The group is paused meanwhile, as the clocks jump one at a time. */
  async skip(ms: number): Promise<void> {
    await this.db.events.pauseGroup(group, topic, true);
    do await this.advance(2 * travelMs);
    while (this.runs.some(({ isRunning }) => isRunning));
    await this.advance(1000);
    await this.#step(ms);
    await this.db.events.pauseGroup(group, topic, false);
  }

  async #step(ms: number): Promise<void> {
    const clocks = new Set([this.#node.clock, ...this.#processes.map(({ clock }) => clock)]);
    await Promise.all(Array.from(clocks, (clock) => clock.advance(ms)));
    await waitForIdle();
    if (this.#failure !== undefined) throw this.#failure;
  }

  /** Publishes or replaces an event. Returns false if the id belongs to a finished event. */
  async #publish(id: string, key: string, delayMs: number): Promise<boolean> {
    const job = { id, key, starts: 0, isAcknowledged: false, isWithdrawn: false };
    const payload = String(this.jobs.push(job) - 1);
    const priority = this.#pick([0, 0, 0, 5]);
    const event = { topic, id, at: this.now + delayMs, payload, priority, meta: { k: key } };
    const { duplicate } = await this.db.events.publish(event, { replace: true });
    job.isWithdrawn = duplicate;
    return !duplicate;
  }

  async #handle(process: Process, event: EventDelivery): Promise<void> {
    // Code of a dead process does not run.
    if (process.isGone) return never;
    const job = this.jobs[Number(Buffer.from(event.payload).toString())] as Job;
    const run = { job, from: this.now, by: process, isRunning: true };
    this.runs.push(run);
    job.starts++;
    try {
      this.#check(run);
    } catch (error) {
      this.#failure ??= error;
    }
    // Handlers ignore their signals, and some run longer than the ack timeout.
    const workMs = this.random.below(this.#pick([100, 1000, 6000]));
    await new Promise<void>((resolve) => process.clock.after(workMs, resolve));
    run.isRunning = false;
    if (this.random.below(8) === 0) throw new Error("Flaky");
    const acknowledged = event.ack().then(() => (job.isAcknowledged = true), nothing);
    if (this.random.below(2) === 0) await acknowledged;
  }

  #check(run: Run): void {
    const { job, from } = run;
    assert.ok(!job.isAcknowledged, `${formatRuns([run])} starts after its ack() has resolved`);
    const lately = this.#declared.filter(({ until }) => until >= from - travelMs);
    const ofKey = this.runs.filter((each) => each.job.key === job.key);
    checkLimits(
      this.runs,
      lately.map(({ limits }) => limits),
    );
    checkLimits(
      ofKey,
      lately.map(({ limits }) => limits.perKey ?? {}),
    );
  }

  #end(process: Process): void {
    this.#processes = this.#processes.filter((other) => other !== process);
    process.isGone = true;
    process.end();
    for (const run of this.runs) if (run.by === process) run.isRunning = false;
  }

  /** Picks a random job, preferring one that is running. */
  #someJob(): Job | undefined {
    const running = this.runs.filter(({ isRunning }) => isRunning).map(({ job }) => job);
    const among = running.length > 0 && this.random.below(3) > 0 ? running : this.jobs;
    return this.#pick(among.filter(({ isWithdrawn }) => !isWithdrawn));
  }

  #someLimits(least: number): ConcurrencyAndRateLimits {
    const perMs = this.#pick([1000, 5000, 60_000, day, 7 * day]);
    const rate = { events: least + this.random.below(5), perMs };
    const concurrency = 1 + this.random.below(least);
    return this.#pick([{}, { concurrency }, { rate }, { concurrency, rate }]);
  }

  #nextLimits(): GroupLimits {
    const last = this.#declared.at(-1)?.limits;
    if (last !== undefined && this.random.below(4) > 0) return structuredClone(last);
    const varied = ({ concurrency, rate }: ConcurrencyAndRateLimits): ConcurrencyAndRateLimits => ({
      ...(concurrency && { concurrency: concurrency + this.random.below(2) }),
      ...(rate && { rate: { ...rate, events: rate.events + this.random.below(3) } }),
    });
    const { perKey } = this.#shape;
    return { ...varied(this.#shape), ...(perKey && { perKey: { tag: "k", ...varied(perKey) } }) };
  }

  #pick<const T>(all: readonly T[]): T {
    return all[this.random.below(Math.max(1, all.length))] as T;
  }
}

/** Asserts that the last run is allowed by some limit that was in force when it was dispatched. */
function checkLimits(runs: readonly Run[], inForce: readonly ConcurrencyAndRateLimits[]): void {
  const { from } = runs.at(-1) as Run;
  const running = runs.filter(({ isRunning }) => isRunning);
  const concurrency = Math.max(...inForce.map((each) => each.concurrency ?? Infinity));
  assert.ok(
    running.length <= concurrency,
    `More than ${concurrency} at once: ${formatRuns(running)}`,
  );
  const events = Math.max(...inForce.map(({ rate }) => rate?.events ?? Infinity));
  const perMs = inForce[0]?.rate?.perMs ?? 0;
  const started = runs.filter((each) => each.from > from - perMs + travelMs);
  assert.ok(started.length <= events, `More than ${events} in ${perMs} ms: ${formatRuns(started)}`);
}

function formatRuns(runs: readonly Run[]): string {
  return runs.map(({ job, by, from }) => `${job.id} (${job.key}) in ${by.name} at ${from}`).join();
}
