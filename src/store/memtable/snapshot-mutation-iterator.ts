/**
 * Converts a memtable snapshot to the mutations of a flush: range deletions first, then entries in
 * key order.
 */
import type { Mutation } from "../base-tree.ts";
import type { MemtableSnapshot } from "../memtable.ts";
import { TreeCursor } from "../ordered-tree.ts";
import { PREFETCH_ROWS } from "../prefetch.ts";
import { firstUndeletedRange } from "../range-tombstones.ts";
import type { DeletedRanges, RowKeyRange } from "../range-tombstones.ts";
import { KeyIdRangeCursor } from "./memtable-entry-cursor.ts";
import { DELETED_ROW_MARKER } from "./versioned-rows.ts";

/**
 * Returns all mutations of a memtable snapshot. `onMutation` is called before each mutation is
 * yielded.
 */
export function iterateSnapshotMutations(
  image: MemtableSnapshot,
  onMutation?: () => void,
): SnapshotMutationIterator {
  return new SnapshotMutationIterator({ image, onMutation }, [{ start: "", end: undefined }]);
}

interface SnapshotSource {
  readonly image: MemtableSnapshot;
  readonly onMutation: (() => void) | undefined;
}

export class SnapshotMutationIterator implements Iterable<Mutation> {
  readonly #source: SnapshotSource;
  readonly #spans: readonly RowKeyRange[];

  /** `spans` are the key ranges to include. They must be in key order and must not overlap. */
  constructor(source: SnapshotSource, spans: readonly RowKeyRange[]) {
    this.#source = source;
    this.#spans = spans;
  }

  /**
   * Returns only the mutations within the given key ranges. Entries between them are not visited.
   */
  within(spans: readonly RowKeyRange[]): SnapshotMutationIterator {
    return new SnapshotMutationIterator(this.#source, spans);
  }

  /** Returns the same mutations without `onMutation`, for a pass that is not the flush itself. */
  unobserved(): SnapshotMutationIterator {
    return new SnapshotMutationIterator({ ...this.#source, onMutation: undefined }, this.#spans);
  }

  *[Symbol.iterator](): IterableIterator<Mutation> {
    const { image, onMutation } = this.#source;
    const { hidden, rows } = image;
    for (const span of this.#spans) {
      for (const range of hidden === undefined ? [] : rangesWithin(hidden, span)) {
        onMutation?.();
        yield range;
      }
    }
    const cursor = new KeyIdRangeCursor(rows);
    for (const span of this.#spans) {
      for (cursor.seek(span); cursor.id !== 0;) {
        const mutations = nextEntries(image, cursor);
        if (mutations.length === 0) skipSweptKeys(image, cursor, span);
        for (let at = 0; at < mutations.length; at++) {
          onMutation?.();
          yield mutations[at] as Mutation;
        }
      }
    }
  }
}

function nextEntries(image: MemtableSnapshot, cursor: KeyIdRangeCursor): Mutation[] {
  const { rows } = image;
  const ids: number[] = [];
  for (; cursor.id !== 0 && ids.length < PREFETCH_ROWS; cursor.advance()) ids.push(cursor.id);
  rows.prefetch(ids);
  const mutations: Mutation[] = [];
  for (const id of ids) {
    const length = rows.lengthOf(id, image);
    if (length < DELETED_ROW_MARKER) continue;
    const key = rows.keys.keyOf(id);
    if (length === DELETED_ROW_MARKER) mutations.push({ kind: "delete", key });
    else mutations.push({ kind: "put", key, value: rows.valueFound(length) });
  }
  return mutations;
}

/**
 * Seeks past keys that have no values and are in a deleted range. They yield no mutations, so a flush
 * could not pause among them.
 */
function skipSweptKeys(image: MemtableSnapshot, cursor: KeyIdRangeCursor, span: RowKeyRange): void {
  const { gaps, hidden, rows } = image;
  if (cursor.id === 0 || gaps === undefined || hidden === undefined) return;
  const rest = { start: rows.keys.keyOf(cursor.id), end: span.end };
  const starts = [gaps.current, hidden].map((ranges) => firstUndeletedRange([ranges], rest)?.start);
  const [start] = starts.filter((key) => key !== undefined).sort();
  if (start === undefined) cursor.id = 0;
  else cursor.seek({ start, end: span.end });
}

/** Yields the deleted ranges, clipped to the key range `span`. */
function* rangesWithin(hidden: DeletedRanges, span: RowKeyRange): IterableIterator<Mutation> {
  const ranges = new TreeCursor(hidden);
  ranges.seekBefore(span.start);
  if (ranges.key === undefined) ranges.seek(span.start);
  for (; ranges.key !== undefined; ranges.next()) {
    if (span.end !== undefined && ranges.key >= span.end) return;
    const start = ranges.key > span.start ? ranges.key : span.start;
    const to = ranges.value ?? undefined;
    const end = span.end === undefined || (to !== undefined && to < span.end) ? to : span.end;
    if (end === undefined || start < end) yield { kind: "deleteRange", start, end };
  }
}
