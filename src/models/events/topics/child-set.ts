/** The children that a large batch has in one topic, in chunks that are published one at a time. */
import { asBuffer } from "../../../base/as-buffer.ts";
import { must } from "../../../base/assert.ts";
import { varintSize, WIRE_TYPE_BYTES, writeVarint } from "../../../base/protobuf.ts";
import type { EventList } from "../messages/event-list.ts";

const U32_BYTES = 4;
/** The filter takes 128 kB, and rules out nine of ten other ids if the set has 100,000. */
const FILTER_BITS = 1 << 20;
const EVENT_TAG = (1 << 3) | WIRE_TYPE_BYTES;

/**
 * Encodes a chunk: the number of events, the index of each within its batch (all u32), and a
 * PublishBatchRequest.
 */
export function encodeChildChunk(list: EventList, indexes: readonly number[]): Buffer {
  const lengths = indexes.map((_, i) => must(list.end[i]) - must(list.start[i]));
  const eventBytes = lengths.reduce((sum, length) => sum + 1 + varintSize(length) + length, 0);
  const chunk = Buffer.allocUnsafeSlow(U32_BYTES * (1 + indexes.length) + eventBytes);
  let at = chunk.writeUInt32LE(indexes.length);
  for (const index of indexes) at = chunk.writeUInt32LE(index, at);
  for (const [i, length] of lengths.entries()) {
    chunk[at] = EVENT_TAG;
    at = writeVarint(chunk, at + 1, length);
    at += list.bytes.copy(chunk, at, list.start[i], list.end[i]);
  }
  return chunk;
}

/** Fills `list` with the chunk's events, and returns their indexes within the batch. */
export function scanChildChunk(bytes: Uint8Array, list: EventList): number[] {
  const chunk = asBuffer(bytes);
  const length = chunk.readUInt32LE();
  list.scanBatch(chunk.subarray(U32_BYTES * (1 + length)));
  return Array.from({ length }, (_, i) => chunk.readUInt32LE(U32_BYTES * (1 + i)));
}

export function listedEventId(list: EventList, i: number): string {
  return list.bytes.toString("utf8", list.idStart[i], list.idEnd[i]);
}

export interface ChildChunk {
  /** Orders the chunk's row among those of its set. */
  readonly position: number;
  readonly bytes: Uint8Array;
  /** The number of events that were not due yet when the chunk was added. */
  readonly pending: number;
}

export class ChildSet {
  readonly chunks: ChildChunk[] = [];
  /** The number of the batch, once it is committed. */
  number = 0;
  /** The index of the first chunk that is not published. */
  next = 0;
  /** An id that two of the children have. */
  repeatedId: string | undefined;
  readonly #chunkOfId = new Map<string, number>();
  /** A bit for the hash of each id. Every published id is checked against all sets of its topic. */
  readonly #filter = new Uint8Array(FILTER_BITS / 8);

  /** The number of unpublished events that are not due yet. */
  get pending(): number {
    return this.chunks.slice(this.next).reduce((sum, { pending }) => sum + pending, 0);
  }

  /** The size of the unpublished events. */
  get bytes(): number {
    return this.chunks.slice(this.next).reduce((sum, { bytes }) => sum + bytes.length, 0);
  }

  /** Adds a chunk, and returns the ids of its events. `list` is used for scanning. */
  add(chunk: Omit<ChildChunk, "pending">, list: EventList, now: number): string[] {
    const ids = scanChildChunk(chunk.bytes, list).map((_, i) => listedEventId(list, i));
    let pending = 0;
    for (const [i, id] of ids.entries()) {
      const { size } = this.#chunkOfId;
      if (this.#chunkOfId.set(id, this.chunks.length).size === size) this.repeatedId ??= id;
      const bit = must(list.hash1[i]) & (FILTER_BITS - 1);
      this.#filter[bit >>> 3] = must(this.#filter[bit >>> 3]) | (1 << (bit & 7));
      if (must(list.at[i]) > now) pending++;
    }
    this.chunks.push({ ...chunk, pending });
    return ids;
  }

  /** Returns whether a child with this id is not published yet. Its primaryIdHash() saves time. */
  has(id: string, hash?: number): boolean {
    const bit = (hash ?? 0) & (FILTER_BITS - 1);
    if (hash !== undefined && (must(this.#filter[bit >>> 3]) & (1 << (bit & 7))) === 0)
      return false;
    return (this.#chunkOfId.get(id) ?? -1) >= this.next;
  }
}
