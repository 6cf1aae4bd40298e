/**
 * Stores the result and progress that handlers report for an event. Most events have no such row.
 */
import { CronosError } from "../../../base/errors.ts";
import type { Key } from "../../../base/key.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import type { EventLocation } from "../dedup/find-event.ts";
import type { EventBlock } from "../topics/block.ts";
import type { Partition } from "../topics/partition.ts";
import {
  encodeJsonRowValue,
  decodeJsonRowValue,
  eventOffsetFromKeySuffix,
  eventResultKey,
} from "../topics/rows.ts";

export const RESULT_BYTES_MAX = 1024 * 1024;
export const PROGRESS_BYTES_MAX = 16 * 1024;

export interface ResultRow {
  readonly result?: string | undefined;
  readonly progress?: string;
  /** The number of progress reports. */
  readonly updates?: number;
  /** Set if the event's dead letter was purged. Otherwise the event would look acknowledged. */
  readonly purged?: true;
}

/** Throws TOO_LARGE if the text has more than `bytesMax` bytes as UTF-8. */
export function checkTextSize(field: string, value: string | undefined, bytesMax: number): void {
  // A UTF-16 code unit takes at most three bytes.
  if (value === undefined || value.length * 3 <= bytesMax) return;
  const size = Buffer.byteLength(value);
  if (size <= bytesMax) return;
  throw new CronosError("TOO_LARGE", `${field} must have at most ${bytesMax} bytes: got ${size}`);
}

export function readResultRow(
  view: Pick<ReadView, "get">,
  location: EventLocation,
): ResultRow | undefined {
  const value = view.get(keyAt(location));
  return value && decodeJsonRowValue<ResultRow>(value);
}

/** Returns the newest progress report of these events. */
export function lastProgressAt(
  view: Pick<ReadView, "get">,
  places: readonly EventLocation[],
): ResultRow | undefined {
  const [report] = places
    .flatMap((place) => readResultRow(view, place) ?? [])
    .filter(({ progress }) => progress !== undefined)
    .toSorted((a, b) => (b.updates ?? 0) - (a.updates ?? 0));
  const { progress, updates = 1 } = report ?? {};
  return progress === undefined ? undefined : { progress, updates };
}

export function updateResultRow(tx: Transaction, location: EventLocation, change: ResultRow): void {
  putResultRow(tx, location, { ...readResultRow(tx, location), ...change });
}

export function putResultRow(tx: Transaction, location: EventLocation, row: ResultRow): void {
  tx.put(keyAt(location), encodeJsonRowValue(row));
}

/** Removes the `purged` marks of consecutive events. */
export function clearPurgedMarks(
  tx: Transaction,
  { partition, offset, count }: EventLocation & { readonly count: number },
): void {
  const start = keyAt({ partition, offset });
  // Most calls are for one event without a row, and a point read is cheaper than a range read.
  if (count === 1 && tx.get(start) === undefined) return;
  const end = keyAt({ partition, offset: offset + count });
  for (const [key, value] of Array.from(tx.range(start, end))) {
    const { purged, ...rest } = decodeJsonRowValue<ResultRow>(value);
    if (purged === true) tx.put(key, encodeJsonRowValue(rest));
  }
}

/** Deletes the result rows of the events. Each read skips the events before the next row. */
export function deleteResultRowsAt(tx: Transaction, events: readonly EventLocation[]): void {
  for (let from = 0, to = 1; from < events.length; from = to++) {
    const { partition } = events[from] as EventLocation;
    const offsetAt = (index: number): number => (events[index] as EventLocation).offset;
    while (events[to]?.partition === partition && offsetAt(to) > offsetAt(to - 1)) to++;
    const end = keyAt({ partition, offset: offsetAt(to - 1) + 1 });
    for (let at = from; at < to;) {
      const key = keyAt(events[at] as EventLocation);
      const hasRow = tx.get(key) !== undefined;
      if (hasRow) tx.delete(key);
      if (++at === to || hasRow) continue;
      const [row] = tx.range(key, end, { limit: 1 });
      const next = row === undefined ? Number.POSITIVE_INFINITY : eventOffsetFromKeySuffix(row[0]);
      while (at < to && offsetAt(at) < next) at++;
    }
  }
}

export function offsetsWithResultRows(
  view: ReadView,
  { partition, block }: { readonly partition: Partition; readonly block: EventBlock },
): number[] {
  const start = keyAt({ partition, offset: block.firstOffset });
  const end = keyAt({ partition, offset: block.endOffset });
  return Array.from(view.range(start, end), ([key]) => eventOffsetFromKeySuffix(key));
}

/** Deletes the result rows of the block's events at `positions`, or of all its events. */
export function deleteResultRows(
  tx: Transaction,
  { partition, block }: { readonly partition: Partition; readonly block: EventBlock },
  positions?: ReadonlySet<number>,
): void {
  const start = keyAt({ partition, offset: block.firstOffset });
  const end = keyAt({ partition, offset: block.endOffset });
  for (const key of Array.from(tx.range(start, end), (row) => row[0])) {
    if (positions?.has(eventOffsetFromKeySuffix(key) - block.firstOffset) !== false) tx.delete(key);
  }
}

function keyAt({ partition, offset }: EventLocation): Key {
  return eventResultKey(partition.topic.id, partition.number, offset);
}
