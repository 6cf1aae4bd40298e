/**
 * Merges runs in the background, one merge at a time, concurrently with reads and writes:
 *
 *   idle ── consider() finds work ──> merging ── no work is left ──> idle
 *
 * A merge reads the version of the tree for which it was planned, and commits between two writes.
 * If a write has removed one of its input runs in the meantime, the result is discarded. A failed
 * merge is retried when its partition is next written or the tree is reopened.
 */
import type { Key } from "../../base/key.ts";
import { mergeRuns } from "./merge-runs.ts";
import type { MergeInput } from "./merge-runs.ts";
import { pickRunsToMerge } from "./merge-policy.ts";
import type { RunMergeRange } from "./merge-policy.ts";
import { makePartitionRun, deletedRangesOf } from "./partitions.ts";
import type { RunTreePartition, PartitionRun } from "./partitions.ts";
import type { RunTreeChange } from "./run-batch.ts";
import { SortedRunFile } from "./run.ts";
import type { RunFileStore } from "./run.ts";
import type { RunInfo } from "./run-writer.ts";
import type { RunTreeVersionTracker } from "./versions.ts";

export interface RunMergerOptions {
  readonly files: RunFileStore;
  readonly versions: RunTreeVersionTracker;
  readonly nextId: () => number;
  /**
   * Calls `plan` between two writes and commits its change, if any. Resolves with whether it
   * committed.
   */
  readonly commit: (plan: () => RunTreeChange | undefined) => Promise<boolean>;
  readonly onError: (error: unknown) => void;
}

export class RunMerger {
  readonly #options: RunMergerOptions;
  readonly #waiting = new Set<Key>();
  #running: Promise<void> | undefined = undefined;
  #isClosed = false;

  constructor(options: RunMergerOptions) {
    this.#options = options;
  }

  /** Schedules a merge for each of the given partitions that needs one. */
  consider(partitions: Iterable<RunTreePartition>): void {
    for (const { prefix, entries } of partitions) {
      if (entries.length > 0 && pickRunsToMerge(entries) !== undefined) this.#waiting.add(prefix);
    }
    this.#start();
  }

  /** Resolves when nothing is being merged. */
  async idle(): Promise<void> {
    while (this.#running !== undefined) await this.#running;
  }

  /** Cancels the running merge and waits until it has stopped. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await this.idle();
  }

  #start(): void {
    if (this.#running !== undefined || this.#waiting.size === 0 || this.#isClosed) return;
    this.#running = this.#mergeAll().finally(() => {
      this.#running = undefined;
      this.#start();
    });
  }

  async #mergeAll(): Promise<void> {
    for (const prefix of this.#waiting) {
      this.#waiting.delete(prefix);
      if (this.#isClosed) break;
      try {
        await this.#mergePartition(prefix);
      } catch (error) {
        if (!this.#isClosed) this.#options.onError(error);
      }
    }
  }

  async #mergePartition(prefix: Key): Promise<void> {
    const { versions, files, nextId } = this.#options;
    const version = versions.hold();
    try {
      const partition = version.partitions.get(prefix);
      const plan = partition === undefined ? undefined : pickRunsToMerge(partition.entries);
      if (partition === undefined || plan === undefined) return;
      const { entries } = partition;
      const input = {
        entries: entries.slice(plan.from, plan.to),
        hasOlder: plan.to < entries.length,
        newerHidden: deletedRangesOf(entries.slice(0, plan.from)),
      };
      const id = nextId();
      const info = await this.#merge(input, id);
      if (info === undefined) return;
      if (!(await this.#commit(partition, plan, info))) await removeFile(files, id);
    } finally {
      versions.release(version);
    }
  }

  /**
   * Runs a merge, and returns undefined if it was cancelled. A cancelled or failed merge leaves no
   * file.
   */
  async #merge(input: MergeInput, id: number): Promise<RunInfo | undefined> {
    const { files } = this.#options;
    let info: RunInfo | undefined;
    try {
      info = await mergeRuns(files, input, { id, isCancelled: () => this.#isClosed });
      return info;
    } finally {
      if (info === undefined) await removeFile(files, id);
    }
  }

  /**
   * Replaces the input runs with the merged run. Returns whether the new file is now part of the
   * tree.
   */
  async #commit(partition: RunTreePartition, plan: RunMergeRange, info: RunInfo): Promise<boolean> {
    const { versions, files, commit } = this.#options;
    const { prefix } = partition;
    const merged = partition.entries.slice(plan.from, plan.to);
    const isEmpty = info.puts + info.tombstones + info.rangeCount === 0;
    const run = new SortedRunFile(files, info);
    const isDone = await commit(() => {
      const current = versions.newest.partitions.get(prefix)?.entries ?? [];
      const at = indexOfRuns(merged, current);
      if (at < 0) return undefined;
      const newer = current.slice(0, at);
      const output = isEmpty ? [] : [makePartitionRun(run, deletedRangesOf(newer))];
      const entries = [...newer, ...output, ...current.slice(at + merged.length)];
      return {
        partitions: [{ prefix, entries }],
        added: isEmpty ? [] : [run],
        removed: merged.map((entry) => entry.run),
      };
    });
    return isDone && !isEmpty;
  }
}

/**
 * Removes a run file. Errors are ignored, because leftover files are removed when the tree is
 * reopened.
 */
async function removeFile(files: RunFileStore, id: number): Promise<void> {
  await files.disk.remove(files.path(id)).catch(() => undefined);
}

/**
 * Returns the index at which the merged runs appear consecutively in `current`, or -1 if they no
 * longer do.
 */
function indexOfRuns(merged: readonly PartitionRun[], current: readonly PartitionRun[]): number {
  const at = current.findIndex(({ run }) => run === merged[0]?.run);
  return merged.every(({ run }, n) => current[at + n]?.run === run) ? at : -1;
}
