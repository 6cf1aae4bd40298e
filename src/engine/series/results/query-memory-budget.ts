/**
 * Enforces the memory limit that all queries of a database share. Each query reports its memory
 * use. A query that needs more than is left fails, and the others continue.
 */
import { CronosError } from "../../../base/errors.ts";
import type { MemoryAccount } from "../../../influxql/memory-account.ts";
import type { MemoryPressure } from "../../../ports/memory-gauge.ts";

const MB = 1024 * 1024;
/** Queries that hold less than this together are not the reason why memory has run out. */
const HARMLESS_BYTES = 32 * MB;

export class QueryMemoryBudget implements MemoryAccount {
  readonly #evictors: (() => boolean)[] = [];
  readonly #pressure: MemoryPressure | undefined;
  #bytesMax = 0;
  #held = 0;

  constructor(bytesMax: number, pressure?: MemoryPressure) {
    this.#pressure = pressure;
    this.limitTo(bytesMax);
  }

  /** Changes the limit; 0 means no limit. Running queries keep the memory that they hold. */
  limitTo(bytesMax: number): void {
    this.#bytesMax = bytesMax === 0 ? Number.POSITIVE_INFINITY : bytesMax;
  }

  /** The total bytes that all queries hold. */
  get held(): number {
    return this.#held;
  }

  /**
   * Registers a function that evicts an idle query when memory runs out. It must return false if
   * there is nothing to evict.
   */
  onFull(end: () => boolean): void {
    this.#evictors.push(end);
  }

  hold(bytes: number): void {
    while (this.#held + bytes > this.#bytesMax) {
      if (!this.#evictors.some((end) => end())) throw this.#limitError(bytes);
    }
    if (this.#held + bytes > HARMLESS_BYTES && this.#pressure?.isExhausted === true) {
      const held = `queries hold ${Math.ceil((this.#held + bytes) / MB)}MB`;
      const remedy = "query less at a time, or give the server more memory";
      throw new CronosError("TOO_LARGE", `The server is out of memory, and ${held}: ${remedy}`);
    }
    this.#held += bytes;
  }

  release(bytes: number): void {
    this.#held -= bytes;
  }

  #limitError(bytes: number): CronosError {
    const needed = `${Math.ceil((this.#held + bytes) / MB)}MB/${Math.floor(this.#bytesMax / MB)}MB`;
    return new CronosError(
      "TOO_LARGE",
      `query-max-memory limit exceeded by all queries together: (${needed}): ` +
        "query less at a time, or raise --query-max-memory",
    );
  }
}
