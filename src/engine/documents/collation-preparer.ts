/**
 * Builds the tables of the collations that indexes use, in the background. Otherwise, the first write
 * of a string such as "é" after each start would hold the thread for half a second.
 */
import { tryOrUndefined } from "../../base/or-undefined.ts";
import type { Steps } from "../../base/steps.ts";
import type { Bucket } from "../../models/documents/bucket.ts";
import { makeCollation } from "../../mql/make-collation.ts";
import type { Clock } from "../../ports/clock.ts";
import { runSlice } from "../../ports/run-slice.ts";
import { nextUpkeepSlice } from "../../ports/scheduler.ts";

/** The tables of further collations are built on their first use. */
const WAITING_MAX = 16;

export class CollationPreparer {
  readonly #clock: Clock;
  readonly #waiting = new Set<() => Steps<void>>();
  #running: Promise<void> | undefined;
  #isClosed = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** A promise while tables are being built. */
  get finished(): Promise<void> | undefined {
    return this.#running;
  }

  add({ indexes }: Bucket): void {
    for (const { collation } of indexes) {
      if (collation === undefined || this.#waiting.size >= WAITING_MAX) continue;
      // Another version of Node.js may lack a stored locale, which only the bucket's calls report.
      const prepare = tryOrUndefined(() => makeCollation(collation))?.prepare;
      // The first step is short, and is also the last if the tables exist.
      if (prepare === undefined || prepare().next().done === true) continue;
      this.#waiting.add(prepare);
      this.#running ??= this.#run();
    }
  }

  close(): void {
    this.#isClosed = true;
  }

  async #run(): Promise<void> {
    for (const prepare of this.#waiting) {
      const steps = prepare();
      do await nextUpkeepSlice(this.#clock, "preparing a collation");
      while (!this.#isClosed && runSlice(steps, this.#clock).done !== true);
      this.#waiting.delete(prepare);
    }
    this.#running = undefined;
  }
}
