/**
 * The lease of a cluster's leader, as its shard sees it. Loading the models blocks the process, so
 * no renewal is sent, and then the models write. These writes need no lease: the fence protects
 * the log, and no client is served yet.
 */
import type { Leadership } from "../../shard/shard-options.ts";

export class StartingLease implements Leadership {
  readonly #lease: Leadership;
  #isStarting = false;

  constructor(lease: Leadership) {
    this.#lease = lease;
  }

  get isHeld(): boolean {
    return this.#isStarting || this.#lease.isHeld;
  }

  /** `start` must be synchronous: whatever runs after it needs the lease again. */
  during<T>(start: () => T): T {
    this.#isStarting = true;
    try {
      return start();
    } finally {
      this.#isStarting = false;
    }
  }
}
