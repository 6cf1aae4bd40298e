/**
 * Rewrites a block in which some events are cancelled or rescheduled.
 *
 * A large block is split when it is rewritten, so that changing the events of a large batch one by
 * one does not rewrite the whole batch each time. Every rewrite counts toward the size of an
 * operation, so one that keeps changing the same blocks splits them further.
 */
import { encodeKeyU48 } from "../../../base/key.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { EventBlock, EventBlockInput } from "./block.ts";
import { encodedBlockBytes, writeBlock } from "./block.ts";
import type { Partition } from "./partition.ts";
import { withScheduleTime } from "../messages/schedule-time.ts";

/** A block with more than twice this many bytes of events is split into pieces of about this size. */
const PIECE_BYTES = 32 * 1024;
/** The size of the pieces of a block that a large operation rewrites again. */
const SMALL_PIECE_BYTES = 1024;
const LARGE_OPERATION_BYTES = 1024 * 1024;

export type BlockChange =
  | { readonly kind: "cancel" }
  | {
      readonly kind: "reschedule";
      /** The new schedule time, as the caller requested it. */
      readonly at: number;
      /** The new due time: `at`, or the current time if `at` has passed. */
      readonly due: number;
      /** Stores `at` in the event, in place of withScheduleTime(). */
      readonly withTime?: (event: Uint8Array, at: number) => Buffer;
    };

/** One change for all events, or the change of each offset. */
type BlockChanges = BlockChange | ((offset: number) => BlockChange);

function changeAt(change: BlockChanges, offset: number): BlockChange {
  return typeof change === "function" ? change(offset) : change;
}

/** A new block that replaces a range of the old block's events. */
export interface ReplacementBlock extends EventBlockInput {
  /** The index that this block's first event had in the old block. */
  readonly first: number;
  readonly sameDue: boolean;
  /** The encoded size of the new block. */
  readonly size: number;
}

/** Returns the blocks that replace `block`. `isChanged` is 1 at each position to change. */
export function buildReplacementBlocks(
  { block, isChanged, change }: BlockEdit,
  pieceBytes = PIECE_BYTES,
): ReplacementBlock[] {
  const layout = layOut(block, isChanged, change);
  const dueOf = (k: number): number => {
    const own = isChanged[k] === 1 ? changeAt(change, block.firstOffset + k) : undefined;
    return own?.kind === "reschedule" ? own.due : block.due(k);
  };
  const pieces: ReplacementBlock[] = [];
  const bytesMax = layout.eventBytes > 2 * pieceBytes ? pieceBytes : Number.POSITIVE_INFINITY;
  for (let first = 0; first < block.count;) {
    let end = first;
    let eventBytes = 0;
    let sameDue = true;
    do {
      eventBytes += layout.length(end);
      if (dueOf(end) !== dueOf(first)) sameDue = false;
      end++;
    } while (end < block.count && eventBytes + layout.length(end) <= bytesMax);
    const from = first;
    const count = end - first;
    pieces.push({
      first,
      count,
      sameDue,
      size: encodedBlockBytes(count, sameDue, eventBytes),
      bytes: layout.bytes,
      createdAt: block.createdAt,
      start: (k) => layout.start(from + k),
      end: (k) => layout.start(from + k) + layout.length(from + k),
      due: (k) => dueOf(from + k),
      removed: (k) => block.isRemoved(from + k),
    });
    first = end;
  }
  return pieces;
}

interface BlockEdit {
  readonly block: EventBlock;
  readonly isChanged: Uint8Array;
  readonly change: BlockChanges;
}

/** Applies the change to a block and stores the resulting blocks. */
export function editAndStoreBlock(tx: Transaction, partition: Partition, edit: BlockEdit): void {
  countRewrittenBlocks(tx, partition, writeEditedBlock(tx, partition, edit));
}

/** Writes only the rows, and returns the number of bytes by which they grow. */
export function writeEditedBlock(
  rows: Pick<Transaction, "reserve"> &
    Partial<Pick<Transaction, "writtenBytes" | "hasWritten" | "useReserve">>,
  partition: Partition,
  { block, isChanged, change }: BlockEdit,
): number {
  const isRepeated =
    (rows.writtenBytes ?? 0) > LARGE_OPERATION_BYTES &&
    rows.hasWritten?.(partition.blocksPrefix + encodeKeyU48(block.firstOffset)) === true;
  const isCancel = typeof change !== "function" && change.kind === "cancel";
  // A full disk counts every write of a new piece as growth, but must not refuse a cancel for that.
  if (isRepeated && isCancel) rows.useReserve?.(block.bytes.length + SMALL_PIECE_BYTES);
  const pieceBytes = isRepeated ? SMALL_PIECE_BYTES : PIECE_BYTES;
  let added = -block.bytes.length;
  for (const piece of buildReplacementBlocks({ block, isChanged, change }, pieceBytes)) {
    const key = partition.blocksPrefix + encodeKeyU48(block.firstOffset + piece.first);
    writeBlock(rows.reserve(key, piece.size), piece, piece.sameDue);
    added += piece.size;
  }
  return added;
}

/** Updates the partition's counters for rewritten blocks that have grown by `added` bytes. */
export function countRewrittenBlocks(tx: Transaction, partition: Partition, added: number): void {
  partition.grow(tx, { bytes: added });
  const rewritten = (): void => {
    partition.rewrites++;
  };
  tx.onApplied(rewritten);
  tx.onDurable(rewritten);
}

/**
 * The positions of the events in a buffer that holds the old block followed by the changed events.
 */
interface Layout {
  readonly bytes: Buffer;
  readonly eventBytes: number;
  start(position: number): number;
  length(position: number): number;
}

function layOut(block: EventBlock, isChanged: Uint8Array, change: BlockChanges): Layout {
  const starts = new Int32Array(block.count);
  const lengths = new Int32Array(block.count);
  const parts: Buffer[] = [block.bytes];
  let end = block.bytes.length;
  let eventBytes = 0;
  for (let k = 0; k < block.count; k++) {
    starts[k] = block.start(k);
    let length = block.length(k);
    if (isChanged[k] === 1) {
      const own = changeAt(change, block.firstOffset + k);
      if (own.kind === "cancel") length = 0;
      else {
        const event = (own.withTime ?? withScheduleTime)(block.event(k), own.at);
        parts.push(event);
        starts[k] = end;
        length = event.length;
        end += length;
      }
    }
    lengths[k] = length;
    eventBytes += length;
  }
  return {
    bytes: parts.length === 1 ? block.bytes : Buffer.concat(parts, end),
    eventBytes,
    start: (k) => starts[k] as number,
    length: (k) => lengths[k] as number,
  };
}
