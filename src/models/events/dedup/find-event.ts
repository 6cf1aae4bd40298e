/**
 * Finds stored events by id through the dedup index. The index has every event that is unfinished,
 * is a dead letter, or was finished within `dedupTtlMs` (needed-ids.ts). The event's block keeps
 * the id for just as long (id-blocks.ts).
 */
import type { ReadView } from "../../../store/base-tree.ts";
import { INDEXED_REPEATS_PER_ID_MAX } from "./dedup.ts";
import type { DedupIndex } from "./dedup.ts";
import { primaryDedupHash, secondaryDedupHash } from "./dedup-hash.ts";
import { primaryIdHash, secondaryIdHash } from "../messages/event-list.ts";
import { findBlock, findStoredEvent, storedEventIn } from "../topics/lookup.ts";
import type { RecentBlocks } from "../topics/lookup.ts";
import type { Partition } from "../topics/partition.ts";
import { firstOffsetFromBlockKey } from "../topics/rows.ts";
import { EventBlock } from "../topics/block.ts";
import type { Topic } from "../topics/topic.ts";
import { encodeKeyU48 } from "../../../base/key.ts";

/** The location of a stored event. */
export interface EventLocation {
  readonly partition: Partition;
  readonly offset: number;
}

export interface IdLookupResult {
  /** The locations of the original event and of later events with the same id. */
  readonly places: readonly EventLocation[];
  /** Whether the id was published so often that more events may exist, which only a scan finds. */
  readonly hasMore: boolean;
}

/**
 * Finds the topic's events with this id that exist in `view`. The index itself is read from `tip`
 * (the newest state).
 */
export function findEventsById(
  views: { readonly tip: ReadView; readonly view: ReadView; readonly blocks?: RecentBlocks },
  index: DedupIndex,
  event: {
    readonly topic: Topic;
    readonly id: string;
    /** Locations that need not be read, because their events are gone. */
    readonly cancelled?: readonly EventLocation[] | undefined;
  },
): IdLookupResult {
  const { topic, cancelled } = event;
  const id = Buffer.from(event.id, "utf8");
  const [hash1, hash2] = dedupHashesOf(topic, id);
  const locations: EventLocation[] = [];
  const offsets = new Set<number>();
  let repeats = 0;
  const visit = (number: number, offset: number): boolean => {
    repeats++;
    const partition = topic.partitionAt(number);
    if (partition === undefined) return false;
    // Skip a location that was already found. A publish that was undone and then repeated leaves
    // two index entries for it.
    const isSame = (each: EventLocation) => each.partition === partition && each.offset === offset;
    const isRepeated = offsets.has(offset) && locations.some(isSame);
    if (isRepeated || cancelled?.some(isSame) === true) return false;
    const { view, blocks } = views;
    const stored = blocks
      ? storedEventIn(blocks.find(view, partition, offset), offset)
      : findStoredEvent(view, partition, offset);
    if (stored === undefined) return false;
    if (id.compare(stored.bytes, stored.idStart, stored.idEnd) !== 0) return false;
    locations.push({ partition, offset });
    offsets.add(offset);
    return false;
  };
  index.candidates(hash1, hash2, views.tip, visit);
  repeats = 0;
  index.repeats([hash1, hash2], views.tip, visit);
  return { places: locations, hasMore: repeats >= INDEXED_REPEATS_PER_ID_MAX };
}

/** Returns the `hasMore` of findEventsById(), without reading a block. */
export function hasUnindexedEvents(
  tip: ReadView,
  index: DedupIndex,
  { topic, id }: { readonly topic: Topic; readonly id: string },
): boolean {
  let repeats = 0;
  const hashes = dedupHashesOf(topic, Buffer.from(id, "utf8"));
  return index.repeats(hashes, tip, () => ++repeats >= INDEXED_REPEATS_PER_ID_MAX);
}

/** Returns the two hashes under which the dedup index stores an event id of this topic. */
export function dedupHashesOf(
  topic: { readonly id: number },
  id: Buffer,
): readonly [number, number] {
  return [
    primaryDedupHash(topic.id, primaryIdHash(id, 0, id.length)),
    secondaryDedupHash(topic.id, secondaryIdHash(id, 0, id.length)),
  ];
}

/** Returns the location of the newest of these events that has not been removed. */
export function newestEventLocation(
  view: ReadView,
  locations: readonly EventLocation[],
): EventLocation | undefined {
  let newest: EventLocation | undefined;
  let newestAt = -1;
  for (const location of locations) {
    const block = findBlock(view, location.partition, location.offset);
    if (block === undefined || block.isGone(location.offset - block.firstOffset)) continue;
    if (block.createdAt < newestAt) continue;
    newest = location;
    newestAt = block.createdAt;
  }
  return newest;
}

/** Returns the end offset of the partition's blocks that were created before `before` (Unix ms). */
export function endOffsetOfBlocksOlderThan(
  view: ReadView,
  partition: Partition,
  before: number,
): number {
  let low = 0;
  let high = partition.nextOffset;
  // Binary search by creation time, which grows with the offset because the shard's clock does not
  // go back.
  while (low < high) {
    const middle = Math.floor((low + high) / 2);
    const block = blockUpTo(view, partition, middle);
    if (block !== undefined && block.createdAt >= before) high = Math.max(low, block.firstOffset);
    else low = Math.max(middle + 1, block?.endOffset ?? 0);
  }
  return low;
}

/** Returns the last block that starts at or before `offset`. */
function blockUpTo(view: ReadView, partition: Partition, offset: number): EventBlock | undefined {
  const end = partition.blocksPrefix + encodeKeyU48(offset + 1);
  for (const [key, row] of view.range(partition.blocksPrefix, end, { reverse: true, limit: 1 })) {
    return new EventBlock(row, firstOffsetFromBlockKey(key));
  }
  return undefined;
}
