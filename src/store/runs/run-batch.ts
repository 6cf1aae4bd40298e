/**
 * Turns the mutations of one write() into at most one new run for each affected partition.
 *
 * Range deletions are handled first. Runs whose rows are all deleted are dropped, which may remove
 * a whole partition. Ranges that still hide rows of the remaining runs are stored in the new run.
 * Then the rows are streamed into the new runs, one partition after another.
 */
import { must } from "../../base/assert.ts";
import type { Key } from "../../base/key.ts";
import { getOrCreate, pushToMapList } from "../../base/maps.ts";
import type { Mutation } from "../base-tree.ts";
import { OrderedTree, TreeCursor } from "../ordered-tree.ts";
import { addDeletedRange } from "../range-tombstones.ts";
import type { DeletedRanges, RowKeyRange } from "../range-tombstones.ts";
import {
  makePartitionRun,
  deletedRangesOf,
  intersectRowKeyRanges,
  partitionPrefixOf,
  partitionKeyRange,
} from "./partitions.ts";
import type {
  RunTreePartition,
  PartitionRule,
  RunTreePartitionSet,
  PartitionRun,
} from "./partitions.ts";
import { SortedRunFile } from "./run.ts";
import type { RunFileStore } from "./run.ts";
import { RunWriter } from "./run-writer.ts";
import type { DeletedRange, RunInfo } from "./run-writer.ts";
import { TimeSliceCounter, nextStorageSlice } from "./slices.ts";

/** The maximum number of run files that are synced concurrently. */
const syncsMax = 4;

/** The partitions that a commit replaces, and the runs that it adds and removes. */
export interface RunTreeChange {
  readonly partitions: readonly RunTreePartition[];
  readonly added: readonly SortedRunFile[];
  readonly removed: readonly SortedRunFile[];
}

export interface RunBatchWriterOptions {
  readonly files: RunFileStore;
  readonly rules: readonly PartitionRule[];
  readonly partitions: RunTreePartitionSet;
  /** Returns an unused run id. */
  readonly nextId: () => number;
}

/** The planned changes to one partition. */
interface PartitionPlan {
  readonly prefix: Key;
  /** The existing runs that are kept. */
  readonly entries: readonly PartitionRun[];
  /**
   * The range deletions that the new run file must store, because they cover rows in the
   * partition's remaining older files.
   */
  readonly ranges: readonly DeletedRange[];
  hasNewRun: boolean;
  /** The new run, once it is durable. */
  run: RunInfo | undefined;
}

export class RunBatchWriter {
  readonly #options: RunBatchWriterOptions;
  readonly #plans = new Map<Key, PartitionPlan>();
  readonly #syncs: Promise<void>[] = [];
  readonly #paths: string[] = [];
  readonly #slices = new TimeSliceCounter();
  #open: { readonly plan: PartitionPlan; readonly writer: RunWriter } | undefined = undefined;

  constructor(options: RunBatchWriterOptions) {
    this.#options = options;
  }

  /**
   * Writes and syncs the run files, but does not sync the directory. On failure it removes the
   * files.
   */
  async write(mutations: Iterable<Mutation>): Promise<void> {
    try {
      await this.#writeRuns(mutations);
    } catch (error) {
      await this.#open?.writer.abandon().catch(() => undefined);
      await Promise.allSettled(this.#syncs);
      const { disk } = this.#options.files;
      for (const path of this.#paths) await disk.remove(path).catch(() => undefined);
      throw error;
    }
  }

  change(): RunTreeChange {
    const { partitions: before, files } = this.#options;
    const changed: RunTreePartition[] = [];
    const added: SortedRunFile[] = [];
    const removed: SortedRunFile[] = [];
    for (const { prefix, entries, run: info } of this.#plans.values()) {
      const stay = new Set(entries.map(({ run }) => run));
      for (const { run } of before.get(prefix)?.entries ?? []) {
        if (!stay.has(run)) removed.push(run);
      }
      if (info === undefined) {
        changed.push({ prefix, entries });
        continue;
      }
      const run = new SortedRunFile(files, info);
      added.push(run);
      changed.push({ prefix, entries: [{ run, hiddenRows: 0, hiddenBytes: 0 }, ...entries] });
    }
    return { partitions: changed, added, removed };
  }

  async #writeRuns(mutations: Iterable<Mutation>): Promise<void> {
    const ranges = new OrderedTree<Key | null>();
    let isPlanned = false;
    for (const mutation of mutations) {
      if (mutation.kind === "deleteRange") {
        const { start, end } = mutation;
        if (end === undefined || start < end) addDeletedRange(ranges, start, end);
        continue;
      }
      if (!isPlanned) await this.#planRanges(ranges.capture());
      isPlanned = true;
      const wait = this.#put(mutation.key, mutation.kind === "put" ? mutation.value : null);
      if (wait !== undefined) await wait;
    }
    if (!isPlanned) await this.#planRanges(ranges.capture());
    await this.#finishRun();
    for (const plan of this.#plans.values()) {
      if (plan.hasNewRun || plan.ranges.length === 0) continue;
      await this.#openRun(plan);
      await this.#finishRun();
    }
    await Promise.all(this.#syncs);
  }

  /**
   * Adds a row. Returns a promise only if it must open a run, drain a buffer or yield to the event
   * loop.
   */
  #put(key: Key, value: Uint8Array | null): Promise<void> | undefined {
    const open = this.#open;
    if (open === undefined || !this.#isIn(open.plan, key)) return this.#putFirst(key, value);
    open.writer.put(key, value);
    const isDone = this.#slices.isDone(value === null ? 0 : value.length);
    if (open.writer.isFull) return open.writer.drain();
    return isDone ? nextStorageSlice(this.#options.files.clock) : undefined;
  }

  async #putFirst(key: Key, value: Uint8Array | null): Promise<void> {
    await this.#finishRun();
    const prefix = partitionPrefixOf(this.#options.rules, key);
    const plan = getOrCreate(this.#plans, prefix, () => {
      const entries = this.#options.partitions.get(prefix)?.entries ?? [];
      return { prefix, entries, ranges: [], hasNewRun: false, run: undefined };
    });
    const writer = await this.#openRun(plan);
    writer.put(key, value);
  }

  #isIn({ prefix }: PartitionPlan, key: Key): boolean {
    return key.startsWith(prefix) && partitionPrefixOf(this.#options.rules, key) === prefix;
  }

  async #openRun(plan: PartitionPlan): Promise<RunWriter> {
    const { files, nextId } = this.#options;
    const id = nextId();
    this.#paths.push(files.path(id));
    plan.hasNewRun = true;
    const writer = await RunWriter.open(files, id);
    this.#open = { plan, writer };
    return writer;
  }

  /**
   * Starts completing and syncing the run file that is being written. It waits only if `syncsMax`
   * files are then being synced.
   */
  async #finishRun(): Promise<void> {
    const open = this.#open;
    if (open === undefined) return;
    this.#open = undefined;
    const finished = open.writer.finish(open.plan.ranges).then((info) => {
      open.plan.run = info;
    });
    // Prevent an unhandled rejection. The error is thrown later, when `#syncs` is awaited.
    finished.catch(() => undefined);
    this.#syncs.push(finished);
    if (this.#syncs.length >= syncsMax) await must(this.#syncs.shift());
  }

  async #planRanges(ranges: DeletedRanges): Promise<void> {
    const { partitions } = this.#options;
    const spans = new Map<RunTreePartition, RowKeyRange[]>();
    const cursor = new TreeCursor(ranges);
    for (cursor.seek(""); cursor.key !== undefined; cursor.next()) {
      const range = { start: cursor.key, end: cursor.value ?? undefined };
      for (const partition of partitions.within(range)) {
        const span = intersectRowKeyRanges(range, partitionKeyRange(partition.prefix));
        if (span === undefined) continue;
        pushToMapList(spans, partition, span);
      }
      if (this.#slices.isDone(0)) await nextStorageSlice(this.#options.files.clock);
    }
    for (const [partition, deleted] of spans) {
      this.#plans.set(partition.prefix, planRanges(partition, deleted, ranges));
      await nextStorageSlice(this.#options.files.clock);
    }
  }
}

/** Plans which runs of a partition survive the range deletions, and which ranges must be stored. */
function planRanges(
  { prefix, entries }: RunTreePartition,
  deleted: readonly RowKeyRange[],
  ranges: DeletedRanges,
): PartitionPlan {
  const left = withoutCovered(entries, deleted);
  const needed = deleted.filter((span) => left.some(({ run }) => touches(run, span)));
  const hidden = left.map(({ run }, at) => {
    return makePartitionRun(run, [ranges, ...deletedRangesOf(left.slice(0, at))]);
  });
  return {
    prefix,
    entries: hidden,
    ranges: needed.map(({ start, end }) => [start, end ?? null]),
    hasNewRun: false,
    run: undefined,
  };
}

/**
 * Returns the runs without those whose rows are all within `deleted`. A run that stores range
 * deletions is kept while older runs remain, because those deletions still apply to them.
 */
function withoutCovered(
  entries: readonly PartitionRun[],
  deleted: readonly RowKeyRange[],
): PartitionRun[] {
  const left: PartitionRun[] = [];
  for (const entry of entries.toReversed()) {
    const { run } = entry;
    const isNeeded = left.length > 0 && run.info.rangeCount > 0;
    const hasRows = run.entryCount > 0 && !deleted.some((span) => covers(span, run));
    // A run that is entirely within the deleted ranges is dropped with its tombstones, because the
    // rows that they hide are in those ranges too.
    if (isNeeded || hasRows) left.push(entry);
  }
  return left.toReversed();
}

function covers({ start, end }: RowKeyRange, { info }: SortedRunFile): boolean {
  return start <= info.firstKey && (end === undefined || info.lastKey < end);
}

function touches({ info, entryCount }: SortedRunFile, { start, end }: RowKeyRange): boolean {
  return entryCount > 0 && info.lastKey >= start && (end === undefined || info.firstKey < end);
}
