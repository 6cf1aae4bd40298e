/** The handle through which a producer awaits or cancels a job. Every call reads the database. */
import { checkShape } from "../engine/common/shape.ts";
import type { JobSelector } from "../engine/events/job-selector.ts";
import type { Handle, Json, OutputChunk, OutputStreamOptions } from "../engine/library/jobs-api.ts";
import { isUnfinished } from "../models/events/changes/event-state.ts";
import type { EventResult } from "../models/events/results/event-results.ts";
import { waitOptionsShape } from "./job-arguments.ts";
import { JobError } from "./job-error.ts";
import type { JobStore } from "./job-store.ts";
import { fromJson } from "./json-values.ts";
import { readOutputStream } from "./output-stream.ts";

export interface AbortSignalOptions {
  readonly signal?: AbortSignal | undefined;
}

export class JobHandle<Out> implements Handle<Out> {
  readonly id: string;
  readonly #store: JobStore;
  readonly #topic: string;

  constructor(store: JobStore, topic: string, id: string) {
    this.id = id;
    this.#store = store;
    this.#topic = topic;
  }

  async result(options: AbortSignalOptions = {}): Promise<Out> {
    const ended = await this.wait(options);
    const name = `Job ${this.#topic}/${this.id}`;
    if (ended === undefined) {
      throw new JobError("cancelled", `${name} was cancelled, has expired, or was never added`);
    }
    const { state, result, error, stack } = ended;
    if (state === "dead") throw new JobError("failed", `${name} failed: ${error}`, stack);
    return (result === undefined ? undefined : fromJson(result)) as Out;
  }

  async *progress(options: AbortSignalOptions = {}): AsyncGenerator<Json> {
    for (let known = 0; ;) {
      const now = await this.wait(options, known);
      if (now?.progress !== undefined && now.updates !== known) yield fromJson(now.progress);
      if (now === undefined || !isUnfinished(now.state)) return;
      known = now.updates;
    }
  }

  stream(options: OutputStreamOptions = {}): AsyncIterable<OutputChunk> {
    return readOutputStream(this.#store, { topic: this.#topic, id: this.id }, options);
  }

  async cancel(): Promise<boolean> {
    const selector: JobSelector = { topic: this.#topic, ids: [this.id], unlessEnded: true };
    return (await this.#store.data().events.cancel(selector)) > 0;
  }

  protected wait(
    options: AbortSignalOptions,
    knownUpdates?: number,
  ): Promise<EventResult | undefined> {
    checkShape(waitOptionsShape, options, "handle options");
    const wait = { waitMs: Infinity, knownUpdates, signal: options.signal };
    return this.#store.data().events.result(this.#topic, this.id, wait);
  }
}
