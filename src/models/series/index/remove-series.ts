/**
 * Removes series from the index by deleting their tags and hashes and writing tombstones for the
 * tag segments.
 */
import type { Key } from "../../../base/key.ts";
import { finishSteps } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { Drafted } from "../../../shard/write-draft.ts";
import { putSeriesTombstones } from "./series-tombstones.ts";
import type { SeriesHashIndex } from "./hash-index.ts";
import type { HashedSeries } from "./hash-table.ts";
import { IndexByteWriter } from "../columns/index-bytes.ts";
import { tagBlockKey } from "./index-rows.ts";
import type { SeriesIds } from "./series-ids.ts";
import { hasId, lowerBoundOfId } from "./series-ids.ts";
import { TagsHasher } from "./series-tags.ts";
import { firstSeriesIdFromBlockKey } from "./stored-tags.ts";
import { readTagBlock, writeTagBlock } from "./tag-block.ts";
import type { TaggedSeries } from "./tag-block.ts";

/**
 * If the average gap between ids is below this, rows are scanned instead of looked up one by one.
 */
const SPAN_EACH = 1024;
/** A step takes the ids within this span, or this many, and so decodes a few dozen blocks at most. */
const STEP_SPAN = 1024;
const STEP_IDS_MIN = 4;

export interface SeriesToRemove {
  readonly measurementId: number;
  readonly ids: SeriesIds;
  readonly hashes: SeriesHashIndex;
  /** A draft of removeTagsInSteps() for the same series. It is ignored if it has become invalid. */
  readonly drafted?: Drafted<HashedSeries[]> | undefined;
}

/** The rows of a transaction or of a draft. */
type TagRows = Pick<Transaction, "range" | "put" | "delete">;

/** Removes the given series, ignoring unknown ids, and returns the number removed. */
export function removeSeriesRows(
  tx: Transaction,
  { measurementId, ids, hashes, drafted }: SeriesToRemove,
): number {
  const isDrafted = drafted?.draft.applyTo(tx) === true;
  const removed = isDrafted
    ? drafted.result
    : finishSteps(removeTagsInSteps(tx, measurementId, ids));
  for (const series of removed) hashes.remove(series);
  const removedIds = Uint32Array.from(removed, ({ seriesId }) => seriesId);
  if (removedIds.length > 0) putSeriesTombstones(tx, measurementId, removedIds);
  return removedIds.length;
}

/** Rewrites the tag blocks without these series, and returns those that existed. */
export function* removeTagsInSteps(
  rows: TagRows,
  measurementId: number,
  ids: SeriesIds,
): Steps<HashedSeries[]> {
  const removed: HashedSeries[] = [];
  const hasher = new TagsHasher();
  for (let at = 0; at < ids.length;) {
    const end = Math.max(at + STEP_IDS_MIN, lowerBoundOfId(ids, (ids[at] as number) + STEP_SPAN));
    removeTags(rows, { measurementId, ids: ids.subarray(at, end) }, ({ id, tags }) => {
      removed.push({ hash: hasher.hash(measurementId, tags), measurementId, seriesId: id });
    });
    at = end;
    yield;
  }
  return removed;
}

/** Removes the tags of the given series, and calls `note` for each series that existed. */
function removeTags(
  tx: TagRows,
  { measurementId, ids }: Pick<SeriesToRemove, "measurementId" | "ids">,
  note: (series: TaggedSeries) => void,
): void {
  const writer = new IndexByteWriter();
  for (const { key, series } of blocksWith(tx, measurementId, ids)) {
    for (const each of series) if (hasId(ids, each.id)) note(each);
    const after = series.filter(({ id }) => !hasId(ids, id));
    tx.delete(key);
    for (let index = 0; index < after.length;) {
      const next = tagBlockKey(measurementId, (after[index] as TaggedSeries).id);
      index = writeTagBlock(writer, after, index);
      tx.put(next, writer.written());
    }
  }
}

interface StoredBlock {
  readonly key: Key;
  readonly series: readonly TaggedSeries[];
}

/** Yields the tag blocks that contain the given series, with their contents before the removal. */
function* blocksWith(tx: TagRows, measurementId: number, ids: SeriesIds): Iterable<StoredBlock> {
  const last = ids.at(-1) ?? 0;
  const isDense = last - (ids[0] ?? 0) < ids.length * SPAN_EACH;
  for (let at = 0; at < ids.length;) {
    const end = tagBlockKey(measurementId, (ids[at] as number) + 1);
    const [row] = tx.range(tagBlockKey(measurementId, 0), end, { reverse: true, limit: 1 });
    const start = row?.[0] ?? end;
    // Scan consecutive rows if the ids are close together, because that is far faster than seeking
    // each id.
    const limit = isDense ? Number.POSITIVE_INFINITY : 1;
    let next = at + 1;
    for (const [key, bytes] of tx.range(start, tagBlockKey(measurementId, last + 1), { limit })) {
      const series = readTagBlock(firstSeriesIdFromBlockKey(key), bytes);
      const from = lowerBoundOfId(ids, series[0]?.id ?? 0);
      next = Math.max(next, lowerBoundOfId(ids, (series.at(-1)?.id ?? 0) + 1));
      if (from < next && (ids[from] ?? 0) <= (series.at(-1)?.id ?? 0)) yield { key, series };
    }
    if (isDense) return;
    at = next;
  }
}
