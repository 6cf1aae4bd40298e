/**
 * Verifies every page of a run tree and counts its rows, for `cronosdb inspect`. It changes
 * nothing, and continues after a bad page so that the report covers all damage.
 */
import { CronosError, toCronosError } from "../../base/errors.ts";
import { logIndex } from "../../base/ids.ts";
import type { Disk } from "../../ports/disk.ts";
import { loadManifest } from "./manifest.ts";
import { missingRunError, rejectRunsWithoutManifest, requireManifest } from "./missing-files.ts";
import { scanPartitionRows, partitionKeyRange } from "./partitions.ts";
import type { RunTreePartition } from "./partitions.ts";
import { decodePagePointer } from "./page-pointer.ts";
import { firstBlocksOfFilterPages } from "./run-filter.ts";
import { RunFileStore } from "./run.ts";
import type { SortedRunFile } from "./run.ts";
import type { RootPageLocation } from "./run-footer.ts";
import { TimeSliceCounter, nextStorageSlice } from "./slices.ts";

export interface RunTreeVerificationReport {
  readonly rows: number;
  /** The total size of the keys and values. */
  readonly bytes: number;
  /** The counts grouped by the first byte of the key. */
  readonly byFirstByte: ReadonlyMap<number, { readonly rows: number; readonly bytes: number }>;
  /** A description of each fault, including its file. */
  readonly faults: readonly string[];
}

/**
 * Verifies the tree in `directory`. The tree may be absent only if `appliedIndex`, the index of the
 * last log record that its store has flushed, is 0.
 */
export async function verifyRunTree(
  disk: Disk,
  directory: string,
  appliedIndex = logIndex(0),
): Promise<RunTreeVerificationReport> {
  const names = (await disk.exists(directory)) ? await disk.list(directory) : [];
  const check = new RunTreeCheck(directory, names);
  const files = new RunFileStore(disk, directory);
  try {
    await requireManifest(disk, directory, appliedIndex);
    const manifest = await loadManifest(files);
    if (manifest === undefined) rejectRunsWithoutManifest(directory, names);
    for (const partition of manifest?.partitions.all() ?? []) await check.partition(partition);
  } catch (error) {
    check.report(error);
  } finally {
    files.readers.closeAll();
  }
  return check;
}

class RunTreeCheck implements RunTreeVerificationReport {
  rows = 0;
  bytes = 0;
  readonly byFirstByte = new Map<number, { rows: number; bytes: number }>();
  readonly faults: string[] = [];
  readonly #slices = new TimeSliceCounter();
  readonly #directory: string;
  readonly #names: ReadonlySet<string>;

  constructor(directory: string, names: readonly string[]) {
    this.#directory = directory;
    this.#names = new Set(names);
  }

  report(error: unknown): void {
    const fault = toCronosError(error);
    if (!(error instanceof CronosError) && fault.code === "INTERNAL") throw error;
    this.faults.push(fault.message);
  }

  async partition(partition: RunTreePartition): Promise<void> {
    const faultsBefore = this.faults.length;
    for (const { run } of partition.entries) await this.#run(run);
    // A partition's rows can be counted only if all of its runs are intact.
    if (this.faults.length === faultsBefore) await this.#count(partition);
    for (const { run } of partition.entries) run.close();
  }

  async #run(run: SortedRunFile): Promise<void> {
    const name = `${run.id}.run`;
    if (!this.#names.has(name)) return this.report(missingRunError(this.#directory, name));
    try {
      const { rows, ranges, filterBlocks } = run.footer;
      await this.#pages(run, rows);
      await this.#pages(run, ranges);
      for (const block of firstBlocksOfFilterPages(filterBlocks)) {
        this.#try(() => run.filterPage(block));
        if (this.#slices.isDone(0)) await nextStorageSlice();
      }
    } catch (error) {
      this.report(error);
    }
  }

  async #pages(run: SortedRunFile, { offset, pageBytes, depth }: RootPageLocation): Promise<void> {
    if (pageBytes === 0) return;
    const page = this.#try(() => run.readPage(offset, pageBytes));
    if (this.#slices.isDone(pageBytes)) await nextStorageSlice();
    if (page === undefined || depth === 0) return;
    for (let entry = 0; entry < page.count; entry++) {
      const child = decodePagePointer(page.bytes, page.valueStart(entry));
      await this.#pages(run, { ...child, depth: depth - 1 });
    }
  }

  async #count(partition: RunTreePartition): Promise<void> {
    const span = partitionKeyRange(partition.prefix);
    for (const [key, value] of scanPartitionRows(partition, span, {})) {
      const first = key.charCodeAt(0);
      const count = this.byFirstByte.get(first) ?? { rows: 0, bytes: 0 };
      this.byFirstByte.set(first, count);
      for (const sum of [count, this]) {
        sum.rows++;
        sum.bytes += key.length + value.length;
      }
      if (this.#slices.isDone(value.length)) await nextStorageSlice();
    }
  }

  #try<T>(read: () => T): T | undefined {
    try {
      return read();
    } catch (error) {
      this.report(error);
      return undefined;
    }
  }
}
