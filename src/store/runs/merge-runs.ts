/**
 * Merges several runs into one file. It keeps the newest entry of each key, and drops rows that
 * deleted ranges hide. Tombstones and deleted ranges are kept only if there are older runs for them
 * to hide.
 *
 * The merge works in time slices that block the event loop for about 1 ms each.
 */
import { must } from "../../base/assert.ts";
import type { Key } from "../../base/key.ts";
import { OrderedTree, TreeCursor, treeFloor } from "../ordered-tree.ts";
import { addDeletedRange, isKeyInDeletedRange } from "../range-tombstones.ts";
import type { DeletedRanges } from "../range-tombstones.ts";
import { RunMergeCursor } from "./run-merge-cursor.ts";
import { deletedRangesOf } from "./partitions.ts";
import type { PartitionRun } from "./partitions.ts";
import type { RunFileStore } from "./run.ts";
import { RunWriter } from "./run-writer.ts";
import type { DeletedRange, RunInfo } from "./run-writer.ts";
import { TimeSliceCounter, nextStorageSlice } from "./slices.ts";

export interface MergeInput {
  /** The runs to merge, newest first. */
  readonly entries: readonly PartitionRun[];
  /** Whether the partition has older runs than these. */
  readonly hasOlder: boolean;
  /**
   * The range deletions of runs that are newer than the merged ones. The merge also drops the rows
   * that these cover.
   */
  readonly newerHidden: readonly DeletedRanges[];
}

export interface MergeOutputOptions {
  readonly id: number;
  /** Polled between time slices. If it returns true, the merge stops without a result. */
  readonly isCancelled: () => boolean;
}

interface Source {
  readonly source: RunMergeCursor;
  readonly hidden: readonly DeletedRanges[];
}

/** Writes the merged run; undefined if it was cancelled. */
export async function mergeRuns(
  files: RunFileStore,
  input: MergeInput,
  { id, isCancelled }: MergeOutputOptions,
): Promise<RunInfo | undefined> {
  const sources: Source[] = [];
  const writer = await RunWriter.open(files, id);
  try {
    for (const [at, { run }] of input.entries.entries()) {
      const source = await RunMergeCursor.open(files.disk, run);
      const newer = deletedRangesOf(input.entries.slice(0, at));
      sources.push({ source, hidden: [...input.newerHidden, ...newer] });
    }
    if (!(await mergeRows(sources, { files, writer, input, isCancelled }))) {
      await writer.abandon();
      return undefined;
    }
    return await writer.finish(input.hasOlder ? mergedRanges(input.entries) : []);
  } catch (error) {
    await writer.abandon().catch(() => undefined);
    throw error;
  } finally {
    for (const { source } of sources) await source.close().catch(() => undefined);
  }
}

interface MergeWork {
  readonly files: RunFileStore;
  readonly writer: RunWriter;
  readonly input: MergeInput;
  readonly isCancelled: () => boolean;
}

/** Writes the merged rows. Returns false if the merge was cancelled. */
async function mergeRows(sources: readonly Source[], work: MergeWork): Promise<boolean> {
  const { files, writer, input, isCancelled } = work;
  const slices = new TimeSliceCounter();
  for (;;) {
    const nearest = nearestOf(sources);
    if (nearest === undefined) return true;
    const { source, hidden } = nearest;
    const key = must(source.key);
    const { value } = source;
    const isKept = (value !== null || input.hasOlder) && !isHidden(hidden, key);
    if (isKept) writer.put(key, value);
    for (const { source: other } of sources) {
      if (other.key === key && !other.advance()) await other.nextPage();
    }
    if (writer.isFull) await writer.drain();
    if (slices.isDone(value === null ? 0 : value.length)) {
      await nextStorageSlice(files.clock);
      if (isCancelled()) return false;
    }
  }
}

/** Returns the source with the smallest key. The newest source wins a tie. */
function nearestOf(sources: readonly Source[]): Source | undefined {
  let nearest: Source | undefined;
  let first: Key | undefined;
  for (const each of sources) {
    const { key } = each.source;
    if (key === undefined || (first !== undefined && key >= first)) continue;
    nearest = each;
    first = key;
  }
  return nearest;
}

function isHidden(sets: readonly DeletedRanges[], key: Key): boolean {
  return sets.some((ranges) => isKeyInDeletedRange(treeFloor(ranges, key), key));
}

function mergedRanges(entries: readonly PartitionRun[]): DeletedRange[] {
  const merged = new OrderedTree<Key | null>();
  for (const ranges of deletedRangesOf(entries)) {
    const cursor = new TreeCursor(ranges);
    for (cursor.seek(""); cursor.key !== undefined; cursor.next()) {
      addDeletedRange(merged, cursor.key, cursor.value ?? undefined);
    }
  }
  const ranges: DeletedRange[] = [];
  const cursor = new TreeCursor(merged.capture());
  for (cursor.seek(""); cursor.key !== undefined; cursor.next()) {
    ranges.push([cursor.key, cursor.value ?? null]);
  }
  return ranges;
}
