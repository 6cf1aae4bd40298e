/**
 * Writes the topics, events and schedules of `import bullmq` to the server. A dry run performs the
 * same reads but no writes, so it detects the same existing data.
 */
import { isCronosError } from "../../base/errors.ts";
import type { CronRule } from "../../models/events/schedules/cron.ts";
import { extractErrorMessage } from "../http-client-response.ts";
import { TransferHttpClient } from "./transfer-http-client.ts";
import type { TransferFlags } from "./transfer-options.ts";
import type { TransferProgressTracker } from "./transfer-progress-tracker.ts";

const LOOKUPS_MAX = 16;
const json = { "content-type": "application/json" };

export interface TopicRetrySettings {
  readonly maxAttempts: number;
  readonly retryBackoffMs?: number | undefined;
}

export interface ImportedJobEvent {
  readonly id: string;
  readonly payload: string;
  readonly at?: number | undefined;
  readonly meta?: Readonly<Record<string, string>>;
}

type StoredSchedule = CronRule & { readonly name: string; readonly payload?: string };

interface BatchResponse {
  readonly published: number;
  readonly duplicates: number;
  readonly errors: readonly { readonly index: number; readonly message: string }[];
}

interface Schedules {
  readonly schedules: readonly StoredSchedule[];
}

export class BullmqImportWriter {
  readonly #link: TransferHttpClient;
  readonly #isDryRun: boolean;
  readonly #tally: TransferProgressTracker;
  readonly #oldTopics = new Set<string>();

  constructor(given: TransferFlags, tally: TransferProgressTracker) {
    this.#link = new TransferHttpClient(given);
    this.#isDryRun = given.dryRun === true;
    this.#tally = tally;
  }

  /**
   * Creates the topic with `retries` unless it exists. Returns the topic's actual retry settings.
   */
  async openTopic(topic: string, retries: TopicRetrySettings): Promise<TopicRetrySettings> {
    const found = await this.#find<TopicRetrySettings>(pathOf(topic));
    if (found !== undefined) this.#oldTopics.add(topic);
    else if (!this.#isDryRun) {
      const body = JSON.stringify(retries);
      await this.#link.text(pathOf(topic), { method: "PUT", headers: json, body });
    }
    return found ?? retries;
  }

  async pause(topic: string): Promise<void> {
    if (!this.#isDryRun) await this.#link.text(pathOf(topic, "pause"), { body: Buffer.alloc(0) });
  }

  async publish(topic: string, all: readonly ImportedJobEvent[]): Promise<void> {
    const tally = this.#tally;
    const events = this.#oldTopics.has(topic) ? await this.#missing(topic, all) : all;
    if (this.#isDryRun || events.length === 0) return tally.wrote(events.length);
    const request = { headers: json, body: JSON.stringify({ events }) };
    const answer = await this.#link.text(pathOf(topic, "events", "batch"), request);
    const { published, duplicates, errors } = JSON.parse(answer) as BatchResponse;
    tally.skipped += duplicates;
    for (const { index, message } of errors) {
      tally.refuse(`Job ${events[index]?.id} of ${topic}`, message);
    }
    tally.wrote(published);
  }

  /** The rules of the topic's schedules, by name. */
  async rulesOf(topic: string): Promise<ReadonlyMap<string, StoredSchedule>> {
    const found = await this.#find<Schedules>("/api/v1/schedules", { topic });
    return new Map(found?.schedules.map((schedule) => [schedule.name, schedule]));
  }

  /** Stores a schedule. Resolves with the error message if the server rejects it. */
  async putSchedule(topic: string, name: string, schedule: object): Promise<string | undefined> {
    if (this.#isDryRun) return undefined;
    const request = { method: "PUT", headers: json, body: JSON.stringify(schedule) } as const;
    const answer = await this.#link.request(pathOf(topic, "schedules", name), request);
    const text = await answer.text();
    if (answer.ok) return undefined;
    if (answer.status === 400) return extractErrorMessage(text);
    throw this.#link.toError(answer.status, text);
  }

  /**
   * Returns the events that are not stored yet. Every queue numbers its jobs from 1, so a stored
   * event with the same id may be a different job.
   */
  async #missing(topic: string, events: readonly ImportedJobEvent[]): Promise<ImportedJobEvent[]> {
    const missing: ImportedJobEvent[] = [];
    for (let start = 0; start < events.length; start += LOOKUPS_MAX) {
      const some = events.slice(start, start + LOOKUPS_MAX);
      const paths = some.map(({ id }) => pathOf(topic, "events", id));
      const stored = await Promise.all(paths.map((path) => this.#find<ImportedJobEvent>(path)));
      for (const [at, event] of some.entries()) {
        if (stored[at] === undefined) missing.push(event);
        else if (isSameJob(stored[at], event, topic)) this.#tally.skipped++;
        else this.#tally.refuse(`Job ${event.id} of ${topic}`, "another event has its id");
      }
    }
    return missing;
  }

  /**
   * Fetches a resource. Returns undefined if it does not exist, the user may not read it, or a dry
   * run has no server.
   */
  async #find<Found>(path: string, query = {}): Promise<Found | undefined> {
    try {
      const answer = await this.#link.request(path, { query });
      const text = await answer.text();
      if (answer.ok) return JSON.parse(text) as Found;
      if (answer.status === 404 || answer.status === 403) return undefined;
      throw this.#link.toError(answer.status, text);
    } catch (error) {
      if (!this.#isDryRun || !isCronosError(error, "UNAVAILABLE")) throw error;
      this.#tally.note(`${error.message}. The dry run assumes an empty server`);
      return undefined;
    }
  }
}

/**
 * Compares a stored event with a job. A waiting job has no due time to compare, and a missing name
 * defaults to the topic, as in an export.
 */
function isSameJob(stored: ImportedJobEvent, job: ImportedJobEvent, topic: string): boolean {
  const hasSameName = (stored.meta?.["name"] ?? topic) === (job.meta?.["name"] ?? topic);
  return hasSameName && stored.payload === job.payload && stored.at === (job.at ?? stored.at);
}

function pathOf(...names: readonly string[]): string {
  return `/api/v1/topics/${names.map(encodeURIComponent).join("/")}`;
}
