/**
 * The child process of kill-events.test.ts. It runs an event workload until it is killed. Before
 * each further step, it writes a WorkerReport to standard output as a line of JSON.
 *
 *   events-worker <directory> <file with a plan as JSON>
 */
import { readFileSync, writeSync } from "node:fs";
import { isCronosError } from "../../src/base/errors.ts";
import type { Engine } from "../../src/engine/engine.ts";
import type { EventDelivery } from "../../src/engine/events/events-api.ts";
import { open } from "../../src/engine/open/open.ts";
import type { FsyncMode } from "../../src/engine/common/settings.ts";
import { SeededRandom } from "../../src/ports/seeded-random.ts";
import { processorMs } from "../support/processor-time.ts";
import { scenarioPause } from "../support/scenario-pause.ts";

export const topic = "t";
export const group = "g";
export const maxAttempts = 3;
const ackTimeoutMs = 1_000;
const retryBackoffMs = 50;
const publishers = 3;
const farFutureMs = 3_600_000;

/** The instructions for one run of the worker. */
export interface WorkerPlan {
  readonly seed: number;
  /** The number of this run, which is the prefix of its event ids. */
  readonly life: number;
  readonly fsyncMode: FsyncMode;
  /** Whether to publish new events. If false, the worker only drains the remaining ones. */
  readonly publish: boolean;
  /** Events from earlier runs to publish again, which must be detected as duplicates. */
  readonly known: readonly KnownEvent[];
  /** Batches whose outcome is unknown because an earlier run was killed while publishing. */
  readonly unknown: readonly (readonly string[])[];
}

export interface KnownEvent {
  readonly id: string;
  readonly at: number;
  readonly partition: number;
  readonly offset: number;
}

/** A step that the worker reports to its parent. Times are Unix milliseconds. */
export type WorkerReport =
  | { readonly kind: "ready"; readonly ms: number; readonly cpuMs: number }
  | { readonly kind: "publish"; readonly ids: readonly string[]; readonly at: readonly number[] }
  | { readonly kind: "published"; readonly ids: readonly string[] }
  | { readonly kind: "place"; readonly id: string; partition: number; offset: number }
  | { readonly kind: "again"; readonly event: KnownEvent; readonly duplicate: boolean }
  | { readonly kind: "stored"; readonly ids: readonly string[]; readonly count: number }
  | { readonly kind: "delivered"; id: string; attempt: number; at: number; now: number }
  | { readonly kind: "place-delivered"; id: string; partition: number; offset: number }
  | { readonly kind: "acking" | "acked" | "nacked" | "settled-late"; readonly id: string }
  | { readonly kind: "cancel"; readonly id: string }
  | { readonly kind: "cancelled"; readonly id: string; readonly count: number }
  | { readonly kind: "dead"; readonly letters: readonly DeadLetterReport[] }
  | { readonly kind: "pending"; readonly ids: readonly string[] };

export interface DeadLetterReport {
  readonly id: string;
  readonly attempts: number;
  readonly lastError: string;
}

/** How the subscriber treats an event. It is encoded in the last character of the event's id. */
export type EventTreatment = "good" | "poison" | "flaky" | "ignored";

export function treatmentOf(id: string): EventTreatment {
  const last = id.charAt(id.length - 1);
  return last === "p" ? "poison" : last === "f" ? "flaky" : last === "i" ? "ignored" : "good";
}

function say(fact: WorkerReport): void {
  writeSync(1, `${JSON.stringify(fact)}\n`);
}

class Worker {
  readonly #db: Engine;
  readonly #plan: WorkerPlan;
  readonly #random: SeededRandom;
  #published = 0;

  constructor(db: Engine, plan: WorkerPlan) {
    this.#db = db;
    this.#plan = plan;
    this.#random = new SeededRandom(plan.seed);
  }

  async run(): Promise<void> {
    await this.#db.events.configureTopic(topic, {
      partitions: 4,
      maxAttempts,
      ackTimeoutMs,
      retryBackoffMs,
    });
    const work = [this.#consume(), this.#publishAgain(), this.#findUnknown()];
    if (this.#plan.publish) {
      for (let n = 0; n < publishers; n++) work.push(this.#publish(n));
      work.push(this.#compact());
    } else work.push(this.#report());
    await Promise.all(work);
  }

  async #publish(publisher: number): Promise<void> {
    for (;;) {
      const events = Array.from({ length: 1 + this.#random.below(50) }, () => ({
        topic,
        id: `${this.#plan.life}-${publisher}-${this.#published++}${this.#ending()}`,
        at: Date.now() + this.#delay(),
        payload: "x".repeat(1 + this.#random.below(300)),
      }));
      const ids = events.map(({ id }) => id);
      say({ kind: "publish", ids, at: events.map(({ at }) => at) });
      const [only] = events;
      if (events.length > 1 || only === undefined) await this.#db.events.publishBatch(events);
      else {
        const { partition, offset } = await this.#db.events.publish(only);
        say({ kind: "place", id: only.id, partition, offset });
      }
      say({ kind: "published", ids });
      await scenarioPause(this.#random.below(10));
      const far = events.filter(({ at }) => at > Date.now() + farFutureMs / 2);
      for (const { id } of far) if (this.#random.below(3) === 0) await this.#cancel(id);
    }
  }

  /** Returns a random delay. Most events are overdue or due soon, and a few much later. */
  #delay(): number {
    const kind = this.#random.below(20);
    if (kind < 6) return -this.#random.below(1000);
    if (kind < 16) return this.#random.below(400);
    if (kind < 19) return this.#random.below(3000);
    return farFutureMs + this.#random.below(1000);
  }

  #ending(): string {
    const kind = this.#random.below(50);
    return kind === 0 ? "p" : kind === 1 ? "i" : kind < 6 ? "f" : "";
  }

  async #cancel(id: string): Promise<void> {
    say({ kind: "cancel", id });
    const count = await this.#db.events.cancel({ topic, ids: [id] });
    say({ kind: "cancelled", id, count });
  }

  async #publishAgain(): Promise<void> {
    for (const event of this.#plan.known) {
      const input = { topic, id: event.id, at: event.at, payload: "again" };
      const { partition, offset, duplicate } = await this.#db.events.publish(input);
      say({ kind: "again", event: { ...event, partition, offset }, duplicate });
    }
  }

  async #findUnknown(): Promise<void> {
    for (const ids of this.#plan.unknown) {
      let count = 0;
      for (const id of ids) {
        if ((await this.#db.events.get(topic, id)) !== undefined) count++;
      }
      say({ kind: "stored", ids, count });
    }
  }

  async #consume(): Promise<void> {
    for await (const delivery of this.#db.events.subscribe({ topic, group, credits: 500 })) {
      const { id, attempt, at, partition, offset } = delivery;
      say({ kind: "delivered", id, attempt, at, now: Date.now() });
      say({ kind: "place-delivered", id, partition, offset });
      void this.#settle(delivery);
    }
  }

  async #settle(delivery: EventDelivery): Promise<void> {
    const { id, attempt } = delivery;
    const character = treatmentOf(id);
    if (character === "ignored" && attempt === 1) return;
    const isBad = character === "poison" || (character === "flaky" && attempt < maxAttempts);
    if (!isBad) say({ kind: "acking", id });
    try {
      if (isBad) await delivery.nack(`refused ${id}`);
      else await delivery.ack();
      say({ kind: isBad ? "nacked" : "acked", id });
    } catch (error) {
      // On a slow machine, the delivery can time out before it is settled.
      if (!isCronosError(error, "NOT_FOUND")) throw error;
      say({ kind: "settled-late", id });
    }
  }

  /** Periodically flushes to the base tree and trims the log, as a larger database would. */
  async #compact(): Promise<void> {
    for (;;) {
      await scenarioPause(this.#random.below(300));
      await this.#db.admin.compact();
    }
  }

  async #deadLetters(): Promise<DeadLetterReport[]> {
    const letters: DeadLetterReport[] = [];
    for (let after: string | undefined; ;) {
      const query = { topic, group, limit: 1000, ...(after === undefined ? {} : { after }) };
      const page = await this.#db.events.listDeadLetters(query);
      for (const { id, attempts, lastError } of page.items) {
        letters.push({ id, attempts, lastError });
      }
      after = page.next;
      if (after === undefined) return letters;
    }
  }

  async #report(): Promise<void> {
    for (;;) {
      await scenarioPause(100);
      const letters = await this.#deadLetters();
      const { items } = await this.#db.events.listPending({ topic, limit: 10_000 });
      say({ kind: "dead", letters });
      say({ kind: "pending", ids: items.map(({ id }) => id) });
    }
  }
}

async function main(directory: string, planFile: string): Promise<void> {
  const plan = JSON.parse(readFileSync(planFile, "utf8")) as WorkerPlan;
  const start = performance.now();
  const cpuStart = processorMs();
  const db = await open(directory, {
    settings: { fsyncMode: plan.fsyncMode, segmentBytes: 256 * 1024 },
    warn: (message) => process.stderr.write(`${message}\n`),
  });
  say({ kind: "ready", ms: performance.now() - start, cpuMs: processorMs() - cpuStart });
  await new Worker(db, plan).run();
}

const [, program, directory, planFile] = process.argv;
if (program === import.meta.filename && directory !== undefined && planFile !== undefined) {
  void main(directory, planFile);
}
