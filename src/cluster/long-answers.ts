/**
 * Answers that do not fit one NATS message, such as a page with one large row. The node that asked
 * fetches them piece by piece, so that they never delay the lease on the same connection.
 */
import type { Clock, Timer } from "../ports/clock.ts";

/** Fits the default `max_payload`, with headers. */
export const PIECE_BYTES = 1000 * 1000;
/** A node waits for one answer at a time; more are kept only for nodes that gave up. */
const KEPT_MAX = 4;
const KEPT_MS = 10_000;

export interface AnswerPiece {
  readonly data: Uint8Array;
  /** Names the next piece; undefined in the last one. */
  readonly next: string | undefined;
}

export class LongAnswers {
  readonly #clock: Clock;
  /** Differs between processes, so that a node that was restarted continues no earlier answer. */
  readonly #prefix: string;
  readonly #kept = new Map<string, { readonly rest: Uint8Array; readonly timer: Timer }>();
  #count = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#prefix = String(clock.now());
  }

  first(answer: Uint8Array): AnswerPiece {
    if (answer.length <= PIECE_BYTES) return { data: answer, next: undefined };
    const [oldest = ""] = this.#kept.keys();
    if (this.#kept.size === KEPT_MAX) this.#take(oldest);
    const next = `${this.#prefix}-${++this.#count}`;
    const timer = this.#clock.after(KEPT_MS, () => this.#take(next));
    this.#kept.set(next, { rest: answer.subarray(PIECE_BYTES), timer });
    return { data: answer.subarray(0, PIECE_BYTES), next };
  }

  /** Undefined if the answer is no longer kept. */
  next(name: string): AnswerPiece | undefined {
    const rest = this.#take(name);
    return rest && this.first(rest);
  }

  close(): void {
    for (const name of this.#kept.keys()) this.#take(name);
  }

  #take(name: string): Uint8Array | undefined {
    const kept = this.#kept.get(name);
    kept?.timer.cancel();
    this.#kept.delete(name);
    return kept?.rest;
  }
}
