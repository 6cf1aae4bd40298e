/**
 * Chooses a topic's retry settings during a BullMQ import. BullMQ has retry options per job and
 * CronosDB per topic, so the most common options are used and jobs that differ are reported.
 */
import type { JobOptions } from "./bullmq-schedule.ts";
import type { TopicRetrySettings } from "./bullmq-import-writer.ts";
import { pluralize } from "./pluralize.ts";

/** The upper limits of a topic's retry settings. */
const ATTEMPTS_MAX = 1_000_000;
const BACKOFF_MS_MAX = 2 ** 40;

export class JobRetryOptionsCounter {
  /** The number of jobs for each value of `attempts`. */
  readonly #attempts = new Map<number, number>();
  readonly #delays = new Map<number, number>();
  /** The number of jobs for each backoff delay, excluding fixed and custom backoffs. */
  readonly #exponentialDelays = new Map<number, number>();
  #retrying = 0;

  get isEmpty(): boolean {
    return this.#attempts.size === 0;
  }

  add({ attempts, backoff }: JobOptions): void {
    const own = Math.max(1, Math.ceil(Number(attempts)) || 1);
    increment(this.#attempts, own);
    if (own === 1) return;
    this.#retrying++;
    // BullMQ does not normalize the backoff of a scheduler's job, so it may be a plain number.
    const given = typeof backoff === "number" ? { type: "fixed", delay: backoff } : backoff;
    const delay = Math.max(0, Math.round(Number(given?.delay)) || 0);
    increment(this.#delays, delay);
    const { type = "fixed" } = given ?? {};
    const isExponential = type === "exponential" || (type === "fixed" && delay === 0);
    if (isExponential) increment(this.#exponentialDelays, delay);
  }

  mostCommon(): TopicRetrySettings {
    const maxAttempts = Math.min(mostCommon(this.#attempts) ?? 1, ATTEMPTS_MAX);
    if (maxAttempts === 1) return { maxAttempts };
    return { maxAttempts, retryBackoffMs: Math.min(mostCommon(this.#delays) ?? 0, BACKOFF_MS_MAX) };
  }

  /** Returns summary lines that compare the jobs' options with the topic's actual settings. */
  notes(topic: string, { maxAttempts, retryBackoffMs = 0 }: TopicRetrySettings): string[] {
    const start = `Topic ${topic} has maxAttempts ${maxAttempts}`;
    const others = [...this.#attempts].filter(([attempts]) => attempts !== maxAttempts);
    const notes = others.map(([attempts, count]) => {
      return `${start}: ${pluralize(count, "jobs")} had attempts ${attempts}`;
    });
    if (maxAttempts === 1) return notes;
    const changed = this.#retrying - (this.#exponentialDelays.get(retryBackoffMs) ?? 0);
    const loss = changed === 0 ? "" : `: ${pluralize(changed, "jobs")} had another backoff`;
    return [`${start} and an exponential backoff from ${retryBackoffMs} ms${loss}`, ...notes];
  }
}

function increment(counts: Map<number, number>, value: number): void {
  counts.set(value, (counts.get(value) ?? 0) + 1);
}

/** Returns the most common value, or the smallest one in case of a tie. */
function mostCommon(counts: ReadonlyMap<number, number>): number | undefined {
  return [...counts].sort((a, b) => b[1] - a[1] || a[0] - b[0])[0]?.[0];
}
