/**
 * Decides whether the library's buckets may be called now, and closes their change feeds when the
 * database closes.
 */
import { closedError } from "../../../shard/shard-errors.ts";
import type { ChangeFeed } from "../documents-api.ts";

export class BucketCallGuard {
  readonly #checkOutside: () => void;
  readonly #feeds = new Set<ChangeFeed>();
  #isClosed = false;

  /** `checkOutside` must throw if it is called from a transaction's function. */
  constructor(checkOutside: () => void = () => {}) {
    this.#checkOutside = checkOutside;
  }

  /**
   * Returns the promise that a refused call must return, or undefined if the call may run. A call
   * from a transaction's function fails that transaction, and its own promise never settles.
   */
  refusal(): Promise<never> | undefined {
    try {
      this.#checkOutside();
    } catch {
      return new Promise(() => {});
    }
    return this.#isClosed ? Promise.reject(closedError()) : undefined;
  }

  /**
   * Replaces an error with CLOSED after close(), because an interrupted query fails with a
   * misleading storage error.
   */
  errorOf(thrown: unknown): unknown {
    return this.#isClosed ? closedError() : thrown;
  }

  add(feed: ChangeFeed): void {
    this.#feeds.add(feed);
  }

  /** Returns true if the feed was added and is still open. */
  has(feed: ChangeFeed): boolean {
    return this.#feeds.has(feed);
  }

  end(feed: ChangeFeed): void {
    this.#feeds.delete(feed);
    feed.close();
  }

  /** Closes all change feeds, and refuses further calls. */
  close(): void {
    this.#isClosed = true;
    for (const feed of this.#feeds) this.end(feed);
  }
}
