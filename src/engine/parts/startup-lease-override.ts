/**
 * Makes a leader's lease count as held during startup. Loading the models blocks the process, so
 * the lease cannot be renewed before the models write. These writes need no lease: fencing protects
 * the log, and no client is served yet.
 */
import type { Leadership } from "../../shard/shard-options.ts";

export class StartupLeaseOverride implements Leadership {
  readonly #lease: Leadership;
  #isStarting = false;

  constructor(lease: Leadership) {
    this.#lease = lease;
  }

  get isHeld(): boolean {
    return this.#isStarting || this.#lease.isHeld;
  }

  /**
   * Runs `start` without lease checks. It must be synchronous, since the checks resume on return.
   */
  during<T>(start: () => T): T {
    this.#isStarting = true;
    try {
      return start();
    } finally {
      this.#isStarting = false;
    }
  }
}
