/**
 * Merges the points of several streams in time order using a heap. Rows are returned in blocks of
 * parallel arrays, which avoids a promise per row.
 */
import { must } from "../../../base/assert.ts";
import { windowOffsetToEpochNs } from "../../../models/series/catalog/series-time.ts";
import type { PointEmitter } from "../../functions/point-stream-transform.ts";
import { ScopedMemoryAccount } from "../../memory-account.ts";
import type { MemoryAccount } from "../../memory-account.ts";
import type { PointStream } from "../plan/groups.ts";
import type { RandomAccessList } from "../plan/list.ts";
import { indexesInStorageOrder } from "../plan/list.ts";
import type { EventLoopPacer } from "../plan/pacer.ts";
import { PagedStreamCursors } from "../plan/paged-cursors.ts";
import { hasValueAt, columnValueAt } from "../plan/points.ts";
import type { QueryPointBatch } from "../plan/points.ts";
import type { StreamCursorOptions, StreamCursors } from "../plan/stream-cursors.ts";
import { UnpagedStreamCursors } from "../plan/stream-cursors.ts";
import { StreamMergeHeap } from "../plan/stream-heap.ts";
import type { ScanTimeBounds } from "../compile/time-bounds.ts";

/** A list of points from several batches. Entry i is row `rows[i]` of batch `points[i]`. */
export interface PointRefBlock {
  readonly points: QueryPointBatch[];
  readonly rows: number[];
}

const BLOCK_ROWS = 1024;
/** A caller reads a block in one step, which decodes the strings of all batches that begin in it. */
const BLOCK_TEXT_BYTES = 1024 * 1024;
/** first() and last() resolve a tie between the first two rows of the first block. */
const BLOCK_ROWS_MIN = 2;
/** The default maximum number of streams that are kept open at once. */
const FEW_STREAMS = 10_000;
/**
 * The estimated memory of an open stream with its batch, and of a closed one without its buffered
 * points.
 */
const OPEN_BYTES = 10_000;
const CLOSED_BYTES = 50;

export interface PointMergeOptions extends StreamCursorOptions {
  /**
   * The indexes of the string columns that order points with equal times. Remaining ties follow the
   * heap's order. If undefined, the order of the streams decides.
   */
  readonly tieSlots: readonly number[] | undefined;
  /** An estimate of how many rows the caller needs, which limits the size of the first block. */
  readonly rowsWanted: number;
}

/**
 * Reads the points of a group. Streams are merged by time, or concatenated if they are unordered.
 */
export function readPointBlocks(
  streams: RandomAccessList<PointStream>,
  options: PointMergeOptions,
): AsyncGenerator<PointRefBlock> {
  return areUnordered(streams)
    ? readSequentially(streams, options)
    : mergePointStreams(streams, options);
}

async function* readSequentially(
  streams: RandomAccessList<PointStream>,
  options: PointMergeOptions,
): AsyncGenerator<PointRefBlock> {
  for (const stream of streams) yield* mergePointStreams([stream], options);
}

/** Calls `take` with the time and value of each point that has a value in input column `slot`. */
export async function forEachColumnValue(
  streams: RandomAccessList<PointStream>,
  { slot, bounds, pacer }: Pick<PointMergeOptions, "bounds" | "pacer"> & { readonly slot: number },
  take: PointEmitter,
): Promise<void> {
  const options = { bounds, pacer, rowsWanted: Infinity, tieSlots: [], driving: [slot] };
  for await (const block of readPointBlocks(streams, options)) {
    for (const [i, points] of block.points.entries()) {
      const row = block.rows[i] ?? 0;
      const column = points.column(slot);
      if (column !== undefined && hasValueAt(column, row))
        take(points.time(row), columnValueAt(column, row));
    }
  }
}

/** Returns the first time of the first non-empty stream, or undefined if all streams are empty. */
export async function firstTimeOfAnyStream(
  streams: RandomAccessList<PointStream>,
  bounds: ScanTimeBounds,
  pacer: EventLoopPacer,
): Promise<bigint | undefined> {
  for (const stream of streams) {
    for await (const points of stream.read({ ...bounds, takesFew: true })) {
      if (points !== undefined) return windowOffsetToEpochNs(points.startHour, points.firstOffset);
      if (pacer.isDue()) await pacer.pause();
    }
  }
  return undefined;
}

function areUnordered(streams: RandomAccessList<PointStream>): boolean {
  for (const { isUnordered } of streams) if (!isUnordered) return false;
  return true;
}

export async function* mergePointStreams(
  streams: RandomAccessList<PointStream>,
  options: PointMergeOptions,
): AsyncGenerator<PointRefBlock> {
  const { pacer, rowsWanted } = options;
  const memory = new ScopedMemoryAccount(pacer.context.memory);
  try {
    const { heap, cursors } = await openStreams(streams, options, memory);
    let blockRows = Math.min(rowsWanted, BLOCK_ROWS);
    let block: PointRefBlock = { points: [], rows: [] };
    let textBytes = 0;
    for (;;) {
      if (heap.isBeforeLargeWindow) await pacer.run(heap.enterWindow());
      const next = heap.pop();
      if (next === undefined) break;
      const hour = heap.hours[next] ?? 0;
      const points = cursors.pointsOf(next);
      block.points.push(points);
      const count = block.rows.push(cursors.rowOf(next));
      textBytes += points.takeTextBytes();
      if (count >= blockRows || (textBytes >= BLOCK_TEXT_BYTES && count >= BLOCK_ROWS_MIN)) {
        // Yield before reading the next point, because the query may already have enough rows.
        yield block;
        blockRows = BLOCK_ROWS;
        textBytes = 0;
        block = { points: [], rows: [] };
        if (pacer.isDue()) await pacer.pause();
      }
      const hasMore = cursors.next(next);
      if (typeof hasMore === "boolean" ? hasMore : await hasMore) heap.push(next, hour);
    }
    if (block.rows.length > 0) yield block;
  } finally {
    memory.end();
  }
}

/** Opens every stream at its first point. */
async function openStreams(
  streams: RandomAccessList<PointStream>,
  options: PointMergeOptions,
  memory: MemoryAccount,
): Promise<{ readonly heap: StreamMergeHeap; readonly cursors: StreamCursors }> {
  const { bounds, pacer, tieSlots } = options;
  const { fewSeries = FEW_STREAMS, pagedValues } = pacer.context;
  const { isAscending } = bounds;
  const isMany = streams.length > fewSeries;
  memory.hold(streams.length * (isMany ? CLOSED_BYTES : OPEN_BYTES));
  let rowTies: PointStream["rowTies"];
  const heap = new StreamMergeHeap(streams.length, isAscending, (a, b) => {
    const ties = rowTies === "streams" ? undefined : (rowTies ?? tieSlots);
    return isLessAtOneTime(cursors, [a, b], { ties, isAscending });
  });
  const cursors: StreamCursors = isMany
    ? new PagedStreamCursors(heap, options, { streams, memory, pagedValues })
    : new UnpagedStreamCursors(heap, options);
  const order = isMany ? await pacer.run(indexesInStorageOrder(streams)) : undefined;
  for (let i = 0; i < streams.length; i++) {
    if (pacer.isDue()) await pacer.pause();
    const streamIndex = order?.[i] ?? i;
    const stream = must(streams.at(streamIndex));
    rowTies ??= stream.rowTies;
    const hasPoints = cursors.open(streamIndex, stream);
    if (typeof hasPoints === "boolean" ? hasPoints : await hasPoints) heap.add(streamIndex);
  }
  return { heap, cursors };
}

/** Breaks a tie between two streams whose current points have the same time. */
function isLessAtOneTime(
  cursors: StreamCursors,
  [one, two]: readonly [number, number],
  order: { readonly ties: readonly number[] | undefined; readonly isAscending: boolean },
): boolean {
  if (order.ties === undefined) return one < two;
  for (const slot of order.ties) {
    const a = cursors.valueOf(one, slot);
    const b = cursors.valueOf(two, slot);
    if (typeof a !== "string" || typeof b !== "string") return false;
    if (a !== b) return a < b === order.isAscending;
  }
  return false;
}
