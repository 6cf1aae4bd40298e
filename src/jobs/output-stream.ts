/** Implements `run.write()` and `handle.stream()`. */
import { CronosError } from "../base/errors.ts";
import {
  abortSignalShape,
  checkShape,
  objectWithFields,
  optional,
  textShape,
} from "../engine/common/shape.ts";
import { checkIdFormat } from "../engine/events/batch-queries.ts";
import type { EventDelivery } from "../engine/events/events-api.ts";
import type { OutputChunk, OutputStreamOptions, Run } from "../engine/library/jobs-api.ts";
import { RESULT_BYTES_MAX } from "../models/events/results/result-row.ts";
import type { RunAddress } from "../models/events/run-data/run-requests.ts";
import { newId } from "./new-id.ts";
import type { JobStore } from "./job-store.ts";
import { fromJson, toSizeLimitedJson } from "./json-values.ts";
import { retryUntilAvailable } from "./until-available.ts";

const batchMax = { chunks: 1000, characters: 256 * 1024 };
const QUEUED_CHARACTERS_MAX = 64 * 1024 * 1024;

const streamOptions = objectWithFields<OutputStreamOptions>({
  name: optional(textShape),
  after: optional({
    expected: "the cursor of a chunk",
    accepts: (given) => typeof given === "string" && /^\d{1,14}$/.test(given),
  }),
  signal: optional(abortSignalShape),
});

interface Attempt {
  readonly event: EventDelivery;
  readonly step?: string;
  readonly attempt: number;
  readonly signal: AbortSignal;
}

interface Batch {
  readonly stream: string | undefined;
  readonly chunks: string[];
  characters: number;
}

/** Sends one request at a time. The chunks that arrive meanwhile share the next one. */
export class OutputWriter {
  readonly #store: JobStore;
  readonly #attempt: Attempt;
  readonly #id = newId();
  #sequence = 0;
  #queued = 0;
  #refusedAt: number | undefined;
  #refusedMs = 0;
  #hasWarned = false;
  #open: Batch | undefined;
  /** Settles when all chunks so far are stored. After a failure, later chunks fail too. */
  #stored = Promise.resolve();

  constructor(store: JobStore, attempt: Attempt) {
    this.#store = store;
    this.#attempt = attempt;
  }

  /** Throws an invalid chunk's error synchronously, so that it fails a caller that does not await. */
  readonly write: Run["write"] = (chunk, stream) => {
    if (stream !== undefined) checkIdFormat("Stream name", stream);
    const json = toSizeLimitedJson("Chunk", chunk, RESULT_BYTES_MAX) ?? "null";
    if (this.#queued > QUEUED_CHARACTERS_MAX) {
      throw new CronosError("OVERLOADED", "Too much output is waiting to be stored: await write()");
    }
    const open = this.#open;
    const batch = open !== undefined && open.stream === stream ? open : this.#addBatch(stream);
    batch.chunks.push(json);
    batch.characters += json.length;
    this.#queued += json.length;
    const isFull =
      batch.chunks.length >= batchMax.chunks || batch.characters >= batchMax.characters;
    this.#open = isFull ? undefined : batch;
    return this.#stored;
  };

  get isRefused(): boolean {
    return this.#refusedAt !== undefined;
  }

  /** How long writes have waited for a limit, a full disk or an outage so far. */
  get refusedMs(): number {
    const now = this.#store.clock.now();
    return this.#refusedMs + now - (this.#refusedAt ?? now);
  }

  flush(): Promise<void> {
    return this.#stored;
  }

  #addBatch(stream: string | undefined): Batch {
    const batch = { stream, chunks: [], characters: 0 };
    this.#stored = this.#stored.then(() => this.#send(batch));
    // flush() reports the error.
    this.#stored.catch(() => {});
    return batch;
  }

  async #send(batch: Batch): Promise<void> {
    if (this.#open === batch) this.#open = undefined;
    const { event, step, attempt, signal } = this.#attempt;
    const { topic, id, deliveryId } = event;
    const { stream, chunks } = batch;
    const writer = { step, attempt, writer: this.#id, sequence: ++this.#sequence };
    const request = { topic, id, deliveryId, stream, chunks, ...writer };
    signal.throwIfAborted();
    const write = () => this.#store.data().events.writeOutput(request);
    const onRefused = (error: CronosError): true => {
      // The wait may end in the handler's timeout, whose error does not name the cause.
      if (error.code === "LIMIT_EXCEEDED" && !this.#hasWarned) {
        this.#hasWarned = true;
        process.emitWarning(`Output of ${topic}/${id} is waiting: ${error.message}`, "CronosDB");
      }
      this.#refusedAt ??= this.#store.clock.now();
      return true;
    };
    try {
      await retryUntilAvailable(this.#store, write, { signal, mayRetry: onRefused });
    } finally {
      this.#refusedMs = this.refusedMs;
      this.#refusedAt = undefined;
    }
    this.#queued -= batch.characters;
  }
}

export async function* readOutputStream(
  store: JobStore,
  source: RunAddress,
  options: OutputStreamOptions,
): AsyncGenerator<OutputChunk> {
  checkShape(streamOptions, options, "handle.stream() options");
  const { name: stream, signal } = options;
  let after = Number(options.after ?? 0);
  const read = () => {
    return store
      .data()
      .events.readOutput({ ...source, stream, after }, { waitMs: Infinity, signal });
  };
  for (;;) {
    const { chunks, isFinished } = await retryUntilAvailable(store, read, { signal });
    if (chunks.length === 0 && isFinished) return;
    for (const { number, step, restarts, attempt, chunk } of chunks) {
      signal?.throwIfAborted();
      after = number;
      yield {
        cursor: `${number}`,
        ...(step && { step }),
        ...(restarts && { restarts }),
        attempt,
        chunk: fromJson(chunk),
      };
    }
  }
}
