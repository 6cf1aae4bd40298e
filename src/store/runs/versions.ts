/**
 * Tracks the versions of a run tree that readers still use. When a run is removed from the tree,
 * its file is kept until no reader holds a version that contains it.
 */
import { must } from "../../base/assert.ts";
import type { RunTreePartitionSet } from "./partitions.ts";
import type { SortedRunFile, RunFileStore } from "./run.ts";

/** The state of a run tree between two commits. */
export interface RunTreeVersion {
  readonly number: number;
  readonly partitions: RunTreePartitionSet;
}

/** A run that was removed from the tree, but whose file a reader may still need. */
interface Retired {
  readonly run: SortedRunFile;
  /** The run is part of the versions with from <= number < until. */
  readonly from: number;
  readonly until: number;
}

export class RunTreeVersionTracker {
  readonly #files: RunFileStore;
  #newest: RunTreeVersion;
  readonly #holders = new Map<number, number>();
  readonly #firstVersion = new WeakMap<SortedRunFile, number>();
  #retired: Retired[] = [];
  readonly #removals = new Set<Promise<void>>();

  constructor(files: RunFileStore, partitions: RunTreePartitionSet) {
    this.#files = files;
    this.#newest = { number: 0, partitions };
  }

  get newest(): RunTreeVersion {
    return this.#newest;
  }

  /** The size of the files that are kept only for readers of old versions. */
  get retiredBytes(): number {
    let bytes = 0;
    for (const { run } of this.#retired) bytes += run.info.fileBytes;
    return bytes;
  }

  /** Returns the size of the files that are part of this version but not of the newest version. */
  pinnedBytes({ number }: RunTreeVersion): number {
    let bytes = 0;
    for (const { run, from, until } of this.#retired) {
      if (number >= from && number < until) bytes += run.info.fileBytes;
    }
    return bytes;
  }

  /**
   * Makes `partitions` the newest version. `added` and `removed` are the runs in which it differs
   * from the previous version.
   */
  install(
    partitions: RunTreePartitionSet,
    added: readonly SortedRunFile[],
    removed: readonly SortedRunFile[],
  ): void {
    const number = this.#newest.number + 1;
    this.#newest = { number, partitions };
    for (const run of added) this.#firstVersion.set(run, number);
    for (const run of removed) {
      const from = this.#firstVersion.get(run) ?? 0;
      this.#retired.push({ run, from, until: number });
    }
    this.#removeUnheld();
  }

  hold(): RunTreeVersion {
    const { number } = this.#newest;
    this.#holders.set(number, (this.#holders.get(number) ?? 0) + 1);
    return this.#newest;
  }

  release({ number }: RunTreeVersion): void {
    const holders = must(this.#holders.get(number)) - 1;
    if (holders > 0) {
      this.#holders.set(number, holders);
      return;
    }
    this.#holders.delete(number);
    this.#removeUnheld();
  }

  /** Resolves when no file is being removed. */
  async settled(): Promise<void> {
    while (this.#removals.size > 0) await Promise.all(this.#removals);
  }

  #removeUnheld(): void {
    if (this.#retired.length === 0) return;
    const held = [...this.#holders.keys()];
    const kept: Retired[] = [];
    for (const retired of this.#retired) {
      const { run, from, until } = retired;
      if (held.some((number) => number >= from && number < until)) kept.push(retired);
      else this.#remove(run);
    }
    this.#retired = kept;
  }

  #remove(run: SortedRunFile): void {
    run.close();
    // Errors are ignored, because leftover files are removed when the tree is reopened.
    const removal = this.#files.disk.remove(run.path).catch(() => undefined);
    const counted = removal.finally(() => this.#removals.delete(counted));
    this.#removals.add(counted);
  }
}
