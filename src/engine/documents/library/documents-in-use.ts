/** What buckets of one database share: whether they may be used now, and what ends with it. */
import { closedError } from "../../../shard/shard-errors.ts";
import type { ChangeFeed } from "../documents-api.ts";

export class DocumentsInUse {
  readonly #checkOutside: () => void;
  readonly #feeds = new Set<ChangeFeed>();
  #isClosed = false;

  /** `checkOutside` throws within the function of a transaction. */
  constructor(checkOutside: () => void = () => {}) {
    this.#checkOutside = checkOutside;
  }

  /**
   * To be returned instead of a result. The function of a transaction must not call the database:
   * it fails, and whoever waits for the result waits for ever.
   */
  refusal(): Promise<never> | undefined {
    try {
      this.#checkOutside();
    } catch {
      return new Promise(() => {});
    }
    return this.#isClosed ? Promise.reject(closedError()) : undefined;
  }

  /** The error for what was thrown: a search that is cut off finds its rows gone. */
  errorOf(thrown: unknown): unknown {
    return this.#isClosed ? closedError() : thrown;
  }

  add(feed: ChangeFeed): void {
    this.#feeds.add(feed);
  }

  /** Whether it was added and is not closed. */
  has(feed: ChangeFeed): boolean {
    return this.#feeds.has(feed);
  }

  end(feed: ChangeFeed): void {
    this.#feeds.delete(feed);
    feed.close();
  }

  /** Ends all that watch, and refuses further calls. */
  close(): void {
    this.#isClosed = true;
    for (const feed of this.#feeds) this.end(feed);
  }
}
