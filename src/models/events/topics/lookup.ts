/** Finds stored events by offset. */
import { encodeKeyU48 } from "../../../base/key.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { EventBlock } from "./block.ts";
import { firstOffsetFromBlockKey } from "./rows.ts";
import { findEventIdByteRange } from "../messages/stored-event.ts";
import type { Partition } from "./partition.ts";

/** Returns the block that contains `offset`, or undefined if it was removed or never written. */
export function findBlock(
  view: ReadView,
  partition: Partition,
  offset: number,
): EventBlock | undefined {
  const key = partition.blocksPrefix + encodeKeyU48(offset);
  // The offset is usually the first of its block, and a point read is cheaper than a range read.
  const exact = view.get(key);
  if (exact !== undefined) return new EventBlock(exact, offset);
  const newest = { reverse: true, limit: 1 };
  for (const [found, value] of view.range(partition.blocksPrefix, key, newest)) {
    const block = new EventBlock(value, firstOffsetFromBlockKey(found));
    return offset < block.endOffset ? block : undefined;
  }
  return undefined;
}

/**
 * Yields the events from an offset on. Retention may have removed or merged their blocks, but keeps
 * the id of an unfinished event.
 */
export function* eventsFrom(
  view: ReadView,
  partition: Partition,
  from: number,
): Generator<{ offset: number; event: Buffer }> {
  const first = findBlock(view, partition, from)?.firstOffset ?? from;
  const start = partition.blocksPrefix + encodeKeyU48(first);
  for (const [key, row] of view.range(start, partition.blocksEnd)) {
    const block = new EventBlock(row, firstOffsetFromBlockKey(key));
    for (let k = Math.max(0, from - block.firstOffset); k < block.count; k++)
      if (block.length(k) > 0) yield { offset: block.firstOffset + k, event: block.event(k) };
  }
}

/** Reading this much takes a few milliseconds, if the blocks are on disk. */
const SLICE_BLOCK_BYTES = 2 * 1024 * 1024;
/** The events of one id are often in several blocks, such as a running event and its successor. */
const RECENT_BLOCKS_MAX = 4;

/**
 * Remembers the last blocks of each partition. Reading a block costs as much as its size, and many
 * ids are usually in the same one. It may be used only while the view does not change.
 */
export class RecentBlocks {
  readonly #blocks = new Map<Partition, EventBlock[]>();
  #bytesRead = 0;

  /** Whether so many blocks were read that the caller should pause. */
  get isSliceOver(): boolean {
    return this.#bytesRead >= SLICE_BLOCK_BYTES;
  }

  find(view: ReadView, partition: Partition, offset: number): EventBlock | undefined {
    let recent = this.#blocks.get(partition);
    if (recent === undefined) this.#blocks.set(partition, (recent = []));
    for (const block of recent) {
      if (offset >= block.firstOffset && offset < block.endOffset) return block;
    }
    const block = findBlock(view, partition, offset);
    if (block !== undefined && recent.unshift(block) > RECENT_BLOCKS_MAX) recent.pop();
    this.#bytesRead += block?.bytes.length ?? 0;
    return block;
  }
}

/** The byte ranges of a stored event and its id within its block, and the event's times. */
export interface StoredEventBytes {
  readonly bytes: Buffer;
  readonly start: number;
  readonly end: number;
  readonly idStart: number;
  readonly idEnd: number;
  readonly createdAt: number;
  readonly due: number;
  /** Whether retention has removed the event and left only its id. */
  readonly isRemoved: boolean;
}

/** Returns the event at `offset`, or undefined if not even its id is stored. */
export function findStoredEvent(
  view: ReadView,
  partition: Partition,
  offset: number,
): StoredEventBytes | undefined {
  return storedEventIn(findBlock(view, partition, offset), offset);
}

/** Like findStoredEvent(), in the block that contains `offset`. */
export function storedEventIn(
  block: EventBlock | undefined,
  offset: number,
): StoredEventBytes | undefined {
  if (block === undefined) return undefined;
  const position = offset - block.firstOffset;
  const length = block.length(position);
  if (length === 0) return undefined;
  const start = block.start(position);
  const end = start + length;
  const id = findEventIdByteRange(block.bytes, start, end);
  const { bytes, createdAt } = block;
  const due = block.due(position);
  const isRemoved = block.isRemoved(position);
  return { bytes, start, end, idStart: id.start, idEnd: id.end, createdAt, due, isRemoved };
}
