/**
 * Builds the tables of the collations of buckets and indexes in the background. Otherwise, the first write
 * of a string such as "é" after each start would hold the thread for 100 ms or more.
 */
import { tryOrUndefined } from "../../base/or-undefined.ts";
import type { Steps } from "../../base/steps.ts";
import type { BsonDocument } from "../../bson/types.ts";
import type { Bucket } from "../../models/documents/bucket.ts";
import type { Clock } from "../../ports/clock.ts";
import { runSlice } from "../../ports/run-slice.ts";
import { nextUpkeepSlice } from "../../ports/scheduler.ts";
import { collationOf } from "./document-query-executor.ts";

/** The tables of further collations are built on their first use. */
const WAITING_MAX = 16;

/** Returns the steps that build the tables of a collation, unless they exist. */
export function missingTablesOf(spec: BsonDocument): (() => Steps<void>) | undefined {
  // The calls that use an invalid collation report it. Another Node.js may lack a stored locale.
  const prepare = tryOrUndefined(() => collationOf(spec))?.prepare;
  // The first step is short, and is also the last if the tables exist.
  return prepare?.().next().done === false ? prepare : undefined;
}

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

  add({ indexes, settings }: Bucket): void {
    for (const { collation } of [settings, ...indexes]) {
      if (collation === undefined || this.#waiting.size >= WAITING_MAX) continue;
      const prepare = missingTablesOf(collation);
      if (prepare === undefined) continue;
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
