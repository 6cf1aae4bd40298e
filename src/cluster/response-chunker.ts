/**
 * Splits responses that do not fit into one NATS message, such as a page with one large row. The
 * requesting node fetches one chunk at a time, so that a large response never delays lease renewals
 * on the same connection.
 */
import type { Clock, Timer } from "../ports/clock.ts";

/** The size of a chunk. Together with its headers, it fits the default `max_payload` of NATS. */
export const RESPONSE_CHUNK_BYTES = 1000 * 1000;
/**
 * The maximum number of partly fetched responses to keep. A node fetches one response at a time, so
 * beyond this number the oldest is assumed to be abandoned, and is dropped.
 */
const KEPT_MAX = 4;
const KEPT_MS = 10_000;

export interface ResponseChunk {
  readonly data: Uint8Array;
  /** The id of the next chunk, or undefined in the last chunk. */
  readonly next: string | undefined;
}

export class ResponseChunker {
  readonly #clock: Clock;
  /**
   * The prefix of chunk ids. It differs between processes, so that a restarted node never continues
   * an earlier response.
   */
  readonly #prefix: string;
  readonly #remainders = new Map<string, { readonly rest: Uint8Array; readonly timer: Timer }>();
  #count = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#prefix = String(clock.now());
  }

  first(answer: Uint8Array): ResponseChunk {
    if (answer.length <= RESPONSE_CHUNK_BYTES) return { data: answer, next: undefined };
    const [oldest = ""] = this.#remainders.keys();
    if (this.#remainders.size === KEPT_MAX) this.#removeRemainder(oldest);
    const next = `${this.#prefix}-${++this.#count}`;
    const timer = this.#clock.after(KEPT_MS, () => this.#removeRemainder(next));
    this.#remainders.set(next, { rest: answer.subarray(RESPONSE_CHUNK_BYTES), timer });
    return { data: answer.subarray(0, RESPONSE_CHUNK_BYTES), next };
  }

  /** Returns the chunk with this id, or undefined if the response has expired. */
  next(name: string): ResponseChunk | undefined {
    const rest = this.#removeRemainder(name);
    return rest && this.first(rest);
  }

  close(): void {
    for (const name of this.#remainders.keys()) this.#removeRemainder(name);
  }

  #removeRemainder(name: string): Uint8Array | undefined {
    const kept = this.#remainders.get(name);
    kept?.timer.cancel();
    this.#remainders.delete(name);
    return kept?.rest;
  }
}
