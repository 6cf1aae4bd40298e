/**
 * The memory limit that all queries of a database share. Queries report what they hold; one that
 * needs more than is left fails, and the others continue.
 */
import { CronosError } from "../../../base/errors.ts";
import type { HeldMemory } from "../../../influxql/held-memory.ts";

const MB = 1024 * 1024;

export class QueryMemory implements HeldMemory {
  readonly #ends: (() => boolean)[] = [];
  #bytesMax = 0;
  #held = 0;

  constructor(bytesMax: number) {
    this.limitTo(bytesMax);
  }

  /** 0: no limit. Queries keep what they hold. */
  limitTo(bytesMax: number): void {
    this.#bytesMax = bytesMax === 0 ? Number.POSITIVE_INFINITY : bytesMax;
  }

  /** What all queries hold, bytes. */
  get held(): number {
    return this.#held;
  }

  /**
   * `end` is called when there is no memory left, to end a query whose client does not read; false:
   * there is none.
   */
  onFull(end: () => boolean): void {
    this.#ends.push(end);
  }

  hold(bytes: number): void {
    while (this.#held + bytes > this.#bytesMax) {
      if (!this.#ends.some((end) => end())) throw this.#tooMuch(bytes);
    }
    this.#held += bytes;
  }

  release(bytes: number): void {
    this.#held -= bytes;
  }

  #tooMuch(bytes: number): CronosError {
    const needed = `${Math.ceil((this.#held + bytes) / MB)}MB/${Math.floor(this.#bytesMax / MB)}MB`;
    return new CronosError(
      "TOO_LARGE",
      `query-max-memory limit exceeded by all queries together: (${needed}): ` +
        "query less at a time, or raise --query-max-memory",
    );
  }
}
