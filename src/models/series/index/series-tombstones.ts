/**
 * Tombstones for deleted series that may still appear in tag segments. Removing a series from the
 * segments immediately would rewrite a block for each of its tags, so readers filter it out
 * instead.
 */
import type { Key } from "../../../base/key.ts";
import { encodeKeyU32 } from "../../../base/key.ts";
import { finishSteps } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView, Row } from "../../../store/base-tree.ts";
import { IndexByteReader, IndexByteWriter } from "../columns/index-bytes.ts";
import { seriesCountKey, measurementTombstonesPrefix, prefixUpperBound } from "./index-rows.ts";
import type { SeriesIds } from "./series-ids.ts";
import { emptySeriesIds } from "./series-ids.ts";
import { unionIdsInSteps } from "./series-id-union.ts";

/** The numbers of live series (`count`) and tombstones (`gone`) of a measurement. */
export interface LiveAndDeletedSeriesCounts {
  readonly count: number;
  readonly gone: number;
}

export const zeroSeriesCounts: LiveAndDeletedSeriesCounts = { count: 0, gone: 0 };

export function putSeriesCounts(
  tx: Transaction,
  measurementId: number,
  { count, gone }: LiveAndDeletedSeriesCounts,
): void {
  const bytes = tx.reserve(seriesCountKey(measurementId), 8);
  bytes.writeUInt32LE(count, 0);
  bytes.writeUInt32LE(gone, 4);
}

export function readSeriesCounts(value: Uint8Array | undefined): LiveAndDeletedSeriesCounts {
  if (value === undefined) return zeroSeriesCounts;
  const bytes = Buffer.from(value.buffer, value.byteOffset, value.byteLength);
  return { count: bytes.readUInt32LE(0), gone: bytes.readUInt32LE(4) };
}

/** Stores tombstones for `ids`, which must be ascending and must not have tombstones yet. */
export function putSeriesTombstones(tx: Transaction, measurementId: number, ids: SeriesIds): void {
  const writer = new IndexByteWriter();
  let before = 0;
  for (const id of ids) {
    writer.leb(id - before);
    before = id;
  }
  tx.put(
    measurementTombstonesPrefix(measurementId) + encodeKeyU32(ids[0] as number),
    writer.written(),
  );
}

/** The ids of deleted series, and the keys of their tombstone rows. */
export interface SeriesTombstones {
  readonly ids: SeriesIds;
  readonly keys: readonly Key[];
}

export function readSeriesTombstones(view: ReadView, measurementId: number): SeriesTombstones {
  return finishSteps(readSeriesTombstonesInSteps(view, measurementId));
}

export function* readSeriesTombstonesInSteps(
  view: ReadView,
  measurementId: number,
): Steps<SeriesTombstones> {
  if (readSeriesCounts(view.get(seriesCountKey(measurementId))).gone === 0)
    return { ids: emptySeriesIds, keys: [] };
  const prefix = measurementTombstonesPrefix(measurementId);
  const keys: Key[] = [];
  const rows = view.range(prefix, prefixUpperBound(prefix));
  return { ids: yield* unionIdsInSteps(decodeRows(rows, keys)), keys };
}

/** Yields the ids of each row, and appends its key to `keys`. */
function* decodeRows(rows: Iterable<Row>, keys: Key[]): Iterable<SeriesIds> {
  for (const [key, bytes] of rows) {
    keys.push(key);
    yield decodeIds(bytes);
  }
}

function decodeIds(bytes: Uint8Array): SeriesIds {
  const reader = new IndexByteReader(bytes);
  const ids = new Uint32Array(bytes.length);
  let count = 0;
  for (let id = 0; !reader.isDone; ids[count++] = id) id += reader.leb();
  return ids.subarray(0, count);
}
