/**
 * Many writes, prepared in steps so that one short operation can apply them: encoded for the log,
 * indexed for reads and conflict checks, and inserted into a memtable of their own, which becomes the
 * store's newest layer. Preparing depends on nothing but the writes, so other operations may run
 * between the steps. See docs/design/scheduler.md.
 */
import type { Key } from "../base/key.ts";
import type { Steps } from "../base/steps.ts";
import { MutationArena } from "../log/mutation-arena.ts";
import type { LayerSnapshot } from "../store/layer-snapshot.ts";
import { Memtable } from "../store/memtable.ts";
import { firstUndeletedRange } from "../store/range-tombstones.ts";
import type { DeletedRanges, RowKeyRange } from "../store/range-tombstones.ts";
import { isRowKey } from "../store/store.ts";
import type { WriteObserver, WriteOverlay } from "./write-overlay.ts";

/** Looking up a row in the index takes about as long as replaying this many writes. */
const WRITES_PER_SEEK = 8;
const RESERVED_ROWS_FACTOR = 1.25;

export interface StagedWrites {
  /** The writes in their order. They must not change any more. */
  readonly list: WriteOverlay;
  readonly index: LayerSnapshot;
  /** The range deletions of `list`. The index merges those that touch. */
  readonly deletedRanges: readonly RowKeyRange[];
  readonly arena: MutationArena;
  /** The store takes this over when the writes are applied, so they can be applied only once. */
  readonly memtable: Memtable;
}

/** The keys must have passed checkRowKey(). */
export function* stageWrites(list: WriteOverlay): Steps<StagedWrites> {
  const index = yield* list.indexInSteps();
  const arena = new MutationArena();
  const memtable = new Memtable();
  // Growing would copy all keys in one step. The operation and later writes add further rows.
  const rows = Math.ceil(index.entryCount * RESERVED_ROWS_FACTOR);
  memtable.rows.reserve({ rows, keyBytes: yield* list.meanKeyBytes() });
  const deletedRanges: RowKeyRange[] = [];
  yield* list.replayInSteps({
    put: (key, value) => memtable.set(key, arena.put(key, value)),
    delete: (key) => {
      arena.delete(key);
      if (isRowKey(key)) memtable.set(key, null);
    },
    deleteRange: (start, end) => {
      arena.deleteRange(start, end);
      memtable.deleteRange(start, end);
      deletedRanges.push({ start, end });
    },
  });
  yield* arena.computeChecksums();
  return { list, index, deletedRanges, arena, memtable };
}

/** Sends the writes that an observer wants, in a time that does not grow with the other writes. */
export function replayWantedWrites(staged: StagedWrites, observer: WriteObserver): void {
  const { list, index, deletedRanges } = staged;
  const ranges: RowKeyRange[] = [];
  for (const rows of observer.wantedRows()) {
    const range = typeof rows === "string" ? { start: rows, end: `${rows}\0` } : rows;
    if (ranges.push(range) * WRITES_PER_SEEK > list.size) return list.replayInto(observer);
  }
  const { hidden } = index;
  if (hidden !== undefined && ranges.some((range) => overlapsDeletedRange(hidden, range)))
    for (const { start, end } of deletedRanges) observer.deleteRange(start, end);
  const cursor = index.openCursor(false);
  for (const range of ranges) {
    for (cursor.seek(range); cursor.key !== undefined; cursor.advance()) {
      if (cursor.value) observer.put(cursor.key, cursor.value);
      else observer.delete(cursor.key);
    }
  }
}

function overlapsDeletedRange(deleted: DeletedRanges, range: RowKeyRange): boolean {
  const kept = firstUndeletedRange([deleted], range);
  return kept?.start !== range.start || kept.end !== range.end;
}

/** Puts writes into the staged memtable as if they had been made before the staged ones. */
export function addEarlierWrites({ memtable }: StagedWrites, earlier: WriteOverlay): void {
  const add = (key: Key, value: Uint8Array | null): void => {
    if (isRowKey(key) && memtable.lookup(key) === undefined) memtable.set(key, value);
  };
  earlier.replayNewestFirst({
    put: add,
    delete: (key) => add(key, null),
    deleteRange: (start, end) => memtable.hideLowerLayers(start, end),
  });
}
