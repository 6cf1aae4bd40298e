/** Prepares large commits in time slices, and paces them by the flushes that they cause. */
import { runInSlices } from "../ports/run-slice.ts";
import type { PauseOwner } from "../ports/run-slice.ts";
import type { Steps } from "../base/steps.ts";
import type { Clock } from "../ports/clock.ts";
import type { Store } from "../store/store.ts";
import type { LongWriteTracker } from "./long-writes.ts";
import type { RowIdIndexRegistry } from "./row-id-index-registry.ts";
import type { StagedWrites } from "./staged-writes.ts";

/** Fewer writes are applied within about 30 ms, which is not worth the flush that staging causes. */
export const STAGED_WRITES_MIN = 8_192;

export interface CommitStagerDependencies {
  readonly clock: Clock;
  readonly store: Store;
  readonly longWrites: LongWriteTracker;
  readonly idIndexes: Pick<RowIdIndexRegistry, "readStaged">;
  /** Resolves when the next flush of a memtable, if any, has succeeded or failed. */
  readonly layerFlushed: () => Promise<void>;
}

export class CommitStager {
  /** Does in advance what the shard's guard would have to do for each row. */
  inspect: ((staged: StagedWrites) => Steps<void>) | undefined;
  readonly #deps: CommitStagerDependencies;

  constructor(deps: CommitStagerDependencies) {
    this.#deps = deps;
  }

  /** Runs the steps that stage the writes, and then `apply`. Closing the shard waits for both. */
  run<T>(
    steps: Steps<StagedWrites>,
    apply: (staged: StagedWrites) => Promise<T>,
    owner?: PauseOwner,
  ): Promise<T> {
    const { clock, longWrites, idIndexes } = this.#deps;
    return longWrites.run(async () => {
      const staged = await runInSlices(steps, clock, owner);
      await runInSlices(idIndexes.readStaged(staged), clock, owner);
      if (this.inspect !== undefined) await runInSlices(this.inspect(staged), clock, owner);
      await this.whenStackable();
      return apply(staged);
    });
  }

  /** Calls `apply` when `prepare` has ended. Closing the shard waits for both. */
  after<T>(prepare: () => Promise<void>, apply: () => Promise<T>): Promise<T> {
    return this.#deps.longWrites.run(() => prepare().then(apply));
  }

  /** Waits until the store has room for a staged memtable, or flushes make no progress. */
  async whenStackable(): Promise<void> {
    const { store, layerFlushed } = this.#deps;
    for (let seen = -1; !store.canStack && store.appliedIndex > seen;) {
      seen = store.appliedIndex;
      await layerFlushed();
    }
  }
}
