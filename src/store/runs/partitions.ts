/**
 * A partition is a contiguous range of keys with its own list of runs, newest first. It is
 * identified by a key prefix whose length a PartitionRule defines. A key shorter than that length
 * has a partition of its own. Partitions are immutable, so changes do not affect readers.
 *
 * A key's value comes from the newest run that has a row, a tombstone or a deleted range for it. A
 * deleted range hides only rows of older runs.
 */
import { assert } from "../../base/assert.ts";
import { keyAfterPrefix } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import { MergedRowIterator, RangeDeletionFilter } from "../merged-rows.ts";
import type { LayerEntryCursor } from "../merged-rows.ts";
import type { RangeScanOptions, Row } from "../base-tree.ts";
import { lowerBound, treeFloor } from "../ordered-tree.ts";
import { firstUndeletedRange, isKeyInDeletedRange } from "../range-tombstones.ts";
import type { DeletedRanges, RowKeyRange } from "../range-tombstones.ts";
import type { SortedRunFile } from "./run.ts";
import { RunCursor } from "./run-cursor.ts";
import { hashKey } from "./run-filter.ts";

/** Partitions the keys that start with `prefix` by their first `bytes` bytes. */
export interface PartitionRule {
  readonly prefix: Key;
  readonly bytes: number;
}

/** A run of a partition, with the amount of its data that deleted ranges of newer runs hide. */
export interface PartitionRun {
  readonly run: SortedRunFile;
  /**
   * The number of rows with a value that newer range deletions cover, minus the tombstones that
   * they cover.
   */
  readonly hiddenRows: number;
  readonly hiddenBytes: number;
}

export interface RunTreePartition {
  readonly prefix: Key;
  /** The runs, newest first. A stored partition has at least one. */
  readonly entries: readonly PartitionRun[];
}

/** Returns the prefix of the key's partition. Asserts that a rule matches the key. */
export function partitionPrefixOf(rules: readonly PartitionRule[], key: Key): Key {
  for (const rule of rules) {
    if (key.startsWith(rule.prefix)) return key.slice(0, rule.bytes);
  }
  assert(false, "Key must be one that a partition rule is for");
}

export function getFromPartition({ entries }: RunTreePartition, key: Key): Uint8Array | undefined {
  const hash = hashKey(key);
  for (let i = 0; i < entries.length; i++) {
    const { run } = entries[i] as PartitionRun;
    const value = run.get(key, hash);
    if (value !== undefined) return value ?? undefined;
    const hidden = run.deletedRanges();
    if (hidden !== undefined && isKeyInDeletedRange(treeFloor(hidden, key), key)) return undefined;
  }
  return undefined;
}

export function scanPartitionRows(
  partition: RunTreePartition,
  span: RowKeyRange,
  options: RangeScanOptions,
): IterableIterator<Row> {
  return new MergedRowIterator(
    () => openSources(partition, span, options.reverse ?? false),
    options,
  );
}

function openSources(
  { entries }: RunTreePartition,
  span: RowKeyRange,
  reverse: boolean,
): LayerEntryCursor[] {
  const sources: LayerEntryCursor[] = [];
  let hidden: DeletedRanges[] = [];
  for (const { run } of entries) {
    const cursor = new RunCursor(run, reverse);
    const source = hidden.length === 0 ? cursor : new RangeDeletionFilter(cursor, hidden, reverse);
    source.seek(span);
    if (source.key !== undefined) sources.push(source);
    const ranges = run.deletedRanges();
    if (ranges !== undefined) hidden = [...hidden, ranges];
  }
  return sources;
}

/** The deleted ranges of the runs. */
export function deletedRangesOf(entries: readonly PartitionRun[]): DeletedRanges[] {
  return entries.flatMap(({ run }) => run.deletedRanges() ?? []);
}

/**
 * Returns `run` together with the numbers of its rows and bytes that the range deletions in `sets`
 * cover.
 */
export function makePartitionRun(run: SortedRunFile, sets: readonly DeletedRanges[]): PartitionRun {
  if (sets.length === 0 || run.entryCount === 0) return { run, hiddenRows: 0, hiddenBytes: 0 };
  const { puts, tombstones, firstKey, lastKey } = run.info;
  const total = run.rank(undefined);
  let rows = puts - tombstones;
  let bytes = total.fileOffset;
  const end = `${lastKey}\0`;
  let gap = firstUndeletedRange(sets, { start: firstKey, end });
  while (gap !== undefined) {
    const from = run.rank(gap.start);
    const to = run.rank(gap.end);
    rows -= to.puts - to.tombstones - (from.puts - from.tombstones);
    bytes -= to.fileOffset - from.fileOffset;
    gap = gap.end === undefined ? undefined : firstUndeletedRange(sets, { start: gap.end, end });
  }
  return { run, hiddenRows: Math.max(0, rows), hiddenBytes: Math.max(0, bytes) };
}

/** An immutable set of all partitions of a tree. */
export class RunTreePartitionSet {
  readonly #byPrefix: ReadonlyMap<Key, RunTreePartition>;
  /** The prefixes of all partitions, in key order. */
  readonly #prefixes: readonly Key[];

  constructor(partitions: Iterable<RunTreePartition>) {
    this.#byPrefix = new Map(Array.from(partitions, (each) => [each.prefix, each]));
    this.#prefixes = [...this.#byPrefix.keys()].sort();
  }

  get(prefix: Key): RunTreePartition | undefined {
    return this.#byPrefix.get(prefix);
  }

  all(): Iterable<RunTreePartition> {
    return this.#byPrefix.values();
  }

  /** Returns a copy with the changed partitions replaced. Partitions without runs are removed. */
  with(changed: readonly RunTreePartition[]): RunTreePartitionSet {
    const partitions = new Map(this.#byPrefix);
    for (const partition of changed) {
      if (partition.entries.length > 0) partitions.set(partition.prefix, partition);
      else partitions.delete(partition.prefix);
    }
    return new RunTreePartitionSet(partitions.values());
  }

  /** Yields the partitions that overlap a key range, in key order or in reverse. */
  *within({ start, end }: RowKeyRange, reverse = false): IterableIterator<RunTreePartition> {
    const prefixes = this.#prefixes;
    let first = lowerBound(prefixes, start);
    const before = prefixes[first - 1];
    if (before !== undefined && start.startsWith(before)) first--;
    let last = (end === undefined ? prefixes.length : lowerBound(prefixes, end)) - 1;
    while (first <= last) {
      const partition = this.#byPrefix.get(prefixes[reverse ? last-- : first++] as Key);
      if (partition !== undefined) yield partition;
    }
  }
}

/** Returns the key range of a partition. */
export function partitionKeyRange(prefix: Key): RowKeyRange {
  return { start: prefix, end: keyAfterPrefix(prefix) };
}

/** Returns the intersection of two key ranges, or undefined if it is empty. */
export function intersectRowKeyRanges(a: RowKeyRange, b: RowKeyRange): RowKeyRange | undefined {
  const start = a.start > b.start ? a.start : b.start;
  let end = a.end ?? b.end;
  if (a.end !== undefined && b.end !== undefined) end = a.end < b.end ? a.end : b.end;
  return end !== undefined && end <= start ? undefined : { start, end };
}
