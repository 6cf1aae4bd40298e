/**
 * Checks the limits of a group to the millisecond, with embedded workers and thousands of keys.
 * workers-limits.test.ts has remote workers, and so must allow for the time in the network.
 *
 * No start may exceed a limit. Half of the seeds also check that no event waits without a reason.
 * The others change periods and kill during writes, after which a group may allow fewer starts.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Engine } from "../../src/engine/engine.ts";
import type { EventDelivery } from "../../src/engine/events/events-api.ts";
import { effectivePerKeyLimits } from "../../src/models/events/groups/group-limits.ts";
import type {
  ConcurrencyAndRateLimits,
  GroupLimits,
  RateLimit,
} from "../../src/models/events/groups/group-limits.ts";
import { SeededRandom } from "../../src/ports/seeded-random.ts";
import { neverSettles } from "../support/crashable-database.ts";
import { waitForIdle } from "../support/engine-fixture.ts";
import { SimulatedNode } from "../support/simulated-node.ts";
import { reportSeedOnFailure, rounds, seeds } from "../support/torture.ts";

const topic = "t";
const group = "g";
const HANDLERS = 100;
/** The starts of a rate with a period up to this are not stored. */
const UNSTORED_MS_MAX = 1000;

interface Job {
  readonly id: string;
  readonly key: string;
  /** The time from which the job may start, or Infinity if it is running or the time is unknown. */
  readyAt: number;
  hasStarted: boolean;
  /** Tells the running handler, if there is one, that it has lost the event. */
  onLost?: (() => void) | undefined;
}

/** The reference for the limits of the whole group, or of one key. */
class Usage {
  running = 0;
  /** The times of the starts that count, in ascending order. */
  starts: number[] = [];
  /** The starts that a restart has lost. They count only for the period that they had. */
  readonly #unstored = new Set<number>();

  countSince(time: number): number {
    return this.starts.length - 1 - this.starts.findLastIndex((at) => at <= time);
  }

  begin({ concurrency = Infinity, rate }: ConcurrencyAndRateLimits, now: number, name: string) {
    assert.ok(++this.running <= concurrency, `${name} has more than ${concurrency} handlers`);
    if (rate === undefined) return;
    this.starts.push(now);
    if (this.countSince(now - rate.perMs) <= rate.events) return;
    const ages = this.starts.slice(-1 - rate.events).map((at) => now - at);
    assert.fail(`${name} exceeds ${JSON.stringify(rate)} with starts ${ages.join()} ms ago`);
  }

  restart(rate: RateLimit | undefined): void {
    this.running = 0;
    if (rate !== undefined && rate.perMs <= UNSTORED_MS_MAX)
      for (const at of this.starts) this.#unstored.add(at);
  }

  change(before: RateLimit | undefined, rate: RateLimit | undefined, now: number): void {
    if (before === undefined || rate === undefined) this.starts = [];
    else if (rate.perMs !== before.perMs) {
      // A longer period does not bring back the starts that have left the shorter one.
      this.starts = this.starts.filter((at) => at > now - before.perMs && !this.#unstored.has(at));
    }
  }

  /** A start may be 1% of the period late. */
  mayBeFull({ concurrency = Infinity, rate }: ConcurrencyAndRateLimits, now: number): boolean {
    if (this.running >= concurrency) return true;
    return rate !== undefined && this.countSince(now - 1.01 * rate.perMs - 2) >= rate.events;
  }
}

class World {
  readonly #random: SeededRandom;
  readonly #node: SimulatedNode;
  readonly #checksWaiting: boolean;
  readonly #periods: readonly [whole: number, perKey: number];
  readonly #unfinished = new Map<string, Job>();
  readonly #whole = new Usage();
  readonly #keys = new Map<string, Usage>();
  #db!: Engine;
  #limits: GroupLimits = {};
  #closedUntil = 0;
  #ids = 0;
  #failure: unknown;

  constructor(seed: number) {
    this.#random = new SeededRandom(seed);
    this.#node = new SimulatedNode(seed, { maxRetries: 100, retryBackoffMs: 100 });
    this.#checksWaiting = seed % 2 === 0;
    this.#periods = [this.#somePeriod(), this.#somePeriod()];
  }

  async run(): Promise<void> {
    this.#db = await this.#node.open();
    await this.#db.events.configureTopic(topic, { partitions: this.#pick([1, 3]) });
    await this.#declare(this.#someLimits());
    this.#work();
    for (let step = 0; step < rounds(60, 150); step++) {
      await this.#act();
      await this.#advance(this.#random.below(this.#pick([1, 50, 400, 2500])));
      if (this.#checksWaiting) this.#checkWaiting();
    }
    await this.#declare({});
    await this.#advance(120_000);
    assert.deepEqual([...this.#unfinished.keys()], []);
    const [info] = await this.#db.events.getGroup(group);
    assert.deepEqual(new Set(info?.lag.values()), new Set([0]));
    await this.#db.close();
  }

  async #act(): Promise<void> {
    const choice = this.#random.below(100);
    const someKey = (): string => `k${this.#random.below(this.#pick([2, 10]))}`;
    if (choice < 45) await this.#publish(1 + this.#random.below(12), someKey);
    // Idle keys are forgotten only in a group that has more than 1,024 keys.
    else if (choice < 47) await this.#publish(600, () => `once${this.#ids}`);
    else if (choice < 60) await this.#change(undefined);
    else if (choice < 73) await this.#change(this.#now + this.#random.below(2) * 700);
    else if (choice < 79) await this.#declare(structuredClone(this.#limits));
    else if (choice < 89) await this.#declare(this.#someLimits());
    else await this.#restart(someKey);
  }

  get #now(): number {
    return this.#node.clock.now();
  }

  /** Without `patienceMs`, time would pass between the count of a start and its handler. */
  async #advance(ms: number): Promise<void> {
    await this.#node.clock.advance(ms, { patienceMs: 60_000 });
    if (this.#failure !== undefined) throw this.#failure;
  }

  async #publish(count: number, keyOf: () => string): Promise<void> {
    const events = Array.from({ length: count }, () => {
      const at = this.#now + this.#random.below(this.#pick([1, 1, 1000]));
      const job = { id: `e${this.#ids++}`, key: keyOf(), readyAt: at };
      this.#unfinished.set(job.id, { ...job, hasStarted: false });
      const priority = this.#pick([0, 0, 0, 5]);
      return { topic, id: job.id, at, priority, payload: "x", meta: { k: job.key } };
    });
    await this.#db.events.publishBatch(events);
  }

  /** Reschedules a job to `at`, or cancels it. */
  async #change(at: number | undefined): Promise<void> {
    const all = [...this.#unfinished.values()];
    const started = all.filter(({ hasStarted }) => hasStarted);
    const job = this.#pick(this.#pick([all, started])) as Job | undefined;
    if (job === undefined) return;
    job.onLost?.();
    job.onLost = undefined;
    job.hasStarted = false;
    job.readyAt = at ?? Infinity;
    const { events } = this.#db;
    const selector = { topic, ids: [job.id] };
    if (at === undefined) this.#unfinished.delete(job.id);
    assert.equal(await (at ? events.reschedule(selector, at) : events.cancel(selector)), 1);
  }

  async #declare(limits: GroupLimits): Promise<void> {
    const before = this.#limits;
    this.#whole.change(before.rate, limits.rate, this.#now);
    for (const usage of this.#keys.values())
      usage.change(before.perKey?.rate, limits.perKey?.rate, this.#now);
    this.#limits = limits;
    await this.#db.events.limitGroup(group, topic, limits);
  }

  async #restart(someKey: () => string): Promise<void> {
    const how = this.#pick(["close", "kill", "power loss"]);
    if (how === "close") {
      const closed = this.#db.close();
      await this.#advance(600);
      await closed;
    } else if (!this.#checksWaiting) {
      await this.#publish(5, someKey);
      await waitForIdle(this.#random.below(6));
    }
    this.#node.die(how === "close" ? "kill" : how, this.#random.below(this.#pick([1, 1500])));
    for (const job of this.#unfinished.values()) job.onLost = undefined;
    this.#db = await this.#node.open();
    this.#whole.restart(this.#limits.rate);
    for (const usage of this.#keys.values()) usage.restart(this.#limits.perKey?.rate);
    for (const { rate } of [this.#limits, this.#limits.perKey ?? {}]) {
      if (rate === undefined || rate.perMs > UNSTORED_MS_MAX) continue;
      this.#closedUntil = Math.max(this.#closedUntil, this.#now + rate.perMs);
    }
    this.#work();
  }

  #work(): void {
    const { clock } = this.#node;
    const options = { topic, group, concurrency: HANDLERS / 2, onFailure: () => {} };
    const handler = async (event: EventDelivery): Promise<void> => {
      if (clock !== this.#node.clock) return neverSettles;
      await this.#handle(event).catch((error: unknown) => (this.#failure ??= error));
    };
    this.#db.events.work(options, handler);
    this.#db.events.work(options, handler);
  }

  async #handle(event: EventDelivery): Promise<void> {
    const job = this.#unfinished.get(event.id);
    assert.ok(job !== undefined, `${event.id} starts after its end`);
    const { key } = job;
    const usage = this.#keys.get(key) ?? new Usage();
    this.#keys.set(key, usage);
    this.#whole.begin(this.#limits, this.#now, "The group");
    usage.begin(effectivePerKeyLimits(this.#limits), this.#now, `Key ${key}`);
    job.readyAt = Infinity;
    job.hasStarted = true;
    const run = { isLost: false };
    job.onLost = () => (run.isLost = true);
    const isBrief = key.startsWith("once");
    const workMs = isBrief ? 1 : 1 + this.#random.below(this.#pick([1, 500]));
    await new Promise<void>((resolve) => this.#node.clock.afterInHandler(workMs, resolve));
    this.#whole.running--;
    usage.running--;
    if (run.isLost) return;
    job.onLost = undefined;
    if (isBrief || this.#random.below(6) > 0) return void this.#unfinished.delete(job.id);
    const delayMs = this.#random.below(500);
    job.readyAt = this.#now + delayMs + 1;
    await event.nack("Flaky", { delayMs });
  }

  #checkWaiting(): void {
    const now = this.#now;
    if (now <= this.#closedUntil || this.#whole.running >= HANDLERS) return;
    if (this.#whole.mayBeFull(this.#limits, now)) return;
    const jobs = [...this.#unfinished.values()];
    const started = this.#limits.perKey?.ordered ? jobs.filter((job) => job.hasStarted) : [];
    for (const { id, key, readyAt } of jobs) {
      if (readyAt >= now || started.some((job) => job.key === key && job.readyAt >= now)) continue;
      const isFull = this.#keys.get(key)?.mayBeFull(effectivePerKeyLimits(this.#limits), now);
      assert.ok(isFull, `${id} is ${now - readyAt} ms late with ${JSON.stringify(this.#limits)}`);
    }
  }

  #someLimits(): GroupLimits {
    const [wholeMs, keyMs] = this.#periods;
    const rateOf = (events: number, usualMs: number) => {
      const isUsual = this.#checksWaiting || this.#random.below(2) === 0;
      return { rate: { events, perMs: isUsual ? usualMs : this.#somePeriod() } };
    };
    const keyRate = rateOf(1 + this.#random.below(4), keyMs);
    const concurrency = 1 + this.#random.below(2);
    const perKey = this.#pick([
      keyRate,
      keyRate,
      { ...keyRate, concurrency },
      { ...keyRate, ordered: true },
      { concurrency },
    ]);
    return {
      ...this.#pick([{}, {}, { concurrency: this.#pick([3, 50]) }]),
      ...this.#pick([{}, rateOf(this.#pick([5, 20, 400]), wholeMs)]),
      ...(this.#random.below(10) > 0 ? { perKey: { tag: "k", ...perKey } } : {}),
    };
  }

  #somePeriod(): number {
    return this.#pick([200, 1000, 1001, 3000, 10_000]);
  }

  #pick<const T>(all: readonly T[]): T {
    return all[this.#random.below(Math.max(1, all.length))] as T;
  }
}

test("a group starts as many events as its limits allow, and no more", async () => {
  for (const seed of seeds(4, 300)) await reportSeedOnFailure(seed, () => new World(seed).run());
});
