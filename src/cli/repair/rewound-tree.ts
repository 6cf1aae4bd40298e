/**
 * Wraps a base tree so that its applied index is before the start of the log. Recovery then replays
 * the whole log, which restores the newest values of lost rows. Replaying records that the tree
 * already contains is harmless, because mutations are idempotent.
 */
import type { LogIndex } from "../../base/ids.ts";
import { logIndex } from "../../base/ids.ts";
import type { Key } from "../../base/key.ts";
import type {
  BaseTree,
  BaseTreeStats,
  Mutation,
  RangeScanOptions,
  Row,
  TreeSnapshot,
} from "../../store/base-tree.ts";

export class TreeRewoundToLogStart implements BaseTree {
  appliedIndex: LogIndex;
  readonly #tree: BaseTree;

  /** `first` is the oldest record in the log. */
  constructor(tree: BaseTree, first: LogIndex) {
    this.#tree = tree;
    this.appliedIndex = logIndex(Math.min(tree.appliedIndex, first - 1));
  }

  get(key: Key): Uint8Array | undefined {
    return this.#tree.get(key);
  }

  range(start: Key, end: Key | undefined, options?: RangeScanOptions): Iterable<Row> {
    return this.#tree.range(start, end, options);
  }

  async write(mutations: Iterable<Mutation>, appliedIndex: LogIndex): Promise<void> {
    await this.#tree.write(mutations, appliedIndex);
    this.appliedIndex = appliedIndex;
  }

  snapshot(): TreeSnapshot {
    return this.#tree.snapshot();
  }

  stats(): BaseTreeStats {
    return this.#tree.stats();
  }

  close(): Promise<void> {
    return this.#tree.close();
  }
}
