/**
 * Keeps the dedup index consistent with the stored blocks. It loads the index when the database
 * opens, and writes full tables and merges segments in the background. For each partition it stores
 * the *coverage*: the offset up to which all ids are in segments. At startup, only the blocks after
 * that offset are read.
 *
 * To keep startup fast, a table is written before it is full if the blocks of its ids are large. A
 * checkpoint of the partition is stored with the coverage, so that loading the partition skips
 * those blocks too.
 */
import { encodeKeyU48 } from "../../../base/key.ts";
import { finishSteps } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Shard } from "../../../shard/shard.ts";
import type { ReadView, Row } from "../../../store/base-tree.ts";
import { EventBlock } from "../topics/block.ts";
import type { TopicCatalog } from "../topics/catalog.ts";
import { CoverageWriter } from "./coverage-writer.ts";
import type { CoveredOffset } from "./coverage-writer.ts";
import { primaryDedupHash, secondaryDedupHash } from "./dedup-hash.ts";
import type { DedupCheckpointWriter } from "./dedup.ts";
import { DedupIndex, REPLACED_ENTRIES_PER_ID_MAX } from "./dedup.ts";
import { primaryIdHash, secondaryIdHash } from "../messages/event-list.ts";
import { dedupHashesOf } from "./find-event.ts";
import { eventCompletionStateOf } from "./known-id.ts";
import type { LocatedEvent } from "./known-id.ts";
import type { IdToRetain } from "./needed-ids.ts";
import { findStoredEvent } from "../topics/lookup.ts";
import type { Partition } from "../topics/partition.ts";
import { firstOffsetFromBlockKey, dedupIndexedOffsetKey } from "../topics/rows.ts";
import { SteppedRowReader } from "../topics/stepped-row-reader.ts";
import { findEventIdByteRange } from "../messages/stored-event.ts";
import type { Topic } from "../topics/topic.ts";

/**
 * The limit on the total size of the event blocks whose ids are indexed only in memory. Startup
 * must read these blocks again, which takes about 0.2 s at this size.
 */
const UNFLUSHED_BYTES_MAX = 64 * 1024 * 1024;
/**
 * The number of write steps (about 0.3 ms each) per tick when writing the index to disk falls
 * behind. It applies once for each waiting id table beyond the first, or once if too many segments
 * wait to be merged. Writing a table takes 55 steps, so few tables wait however many ids a tick
 * adds.
 */
const SLICES_BEHIND = 8;
const SEGMENTS_MAX = 16;
/**
 * If startup had to index more block bytes or ids than this, the ids are written to disk so that
 * the next startup can skip their blocks.
 */
const FILLED_BYTES_MAX = 16 * 1024 * 1024;
const FILLED_IDS_MAX = 50_000;

interface PartitionBlock {
  readonly partition: Partition;
  readonly block: EventBlock;
}

export interface BlockSource {
  readonly view: () => ReadView;
  readonly reader: SteppedRowReader;
  /** The offset below which the ids are known to be indexed, even if no segment covers them. */
  readonly from?: number;
}

/** Returns the offset below which all ids of the partition are in segments. */
export function readCoveredOffset(view: ReadView, { topic, number }: Partition): number {
  const value = view.get(dedupIndexedOffsetKey(topic.id, number));
  return value === undefined ? 0 : Buffer.from(value).readUIntLE(0, 6);
}

export class DedupIndexMaintainer {
  readonly index: DedupIndex;
  readonly #shard: Shard;
  readonly #clock: Clock;
  readonly #catalog: TopicCatalog;
  readonly #coverageWriter: CoverageWriter;
  /**
   * The partitions that have ids in the active table, the in-memory hash table that receives new
   * ids.
   */
  #touched = new Set<Partition>();
  /** The total size of the blocks whose ids are in the active table. */
  #unflushedBytes = 0;
  #unflushedBytesMax = UNFLUSHED_BYTES_MAX;
  /** Whether load() is adding the ids of stored blocks. */
  #isFilling = false;
  #filledIds = 0;
  /**
   * Whether the next background step must queue the in-memory table of new ids for writing to disk
   * (freeze it), even if it is not full.
   */
  #isFreezeDue = false;
  #stepping = false;
  #closed = false;

  constructor(shard: Shard, clock: Clock, catalog: TopicCatalog) {
    this.#shard = shard;
    this.#clock = clock;
    this.#catalog = catalog;
    this.#coverageWriter = new CoverageWriter(catalog);
    this.index = new DedupIndex(() => this.#coverage());
  }

  /** Loads the index from its segments and from the blocks that they do not cover. */
  *load(): Steps<void> {
    const view = (): ReadView => this.#shard.tip;
    const reader = new SteppedRowReader(view);
    this.index.load(view());
    this.#isFilling = true;
    for (const topic of Array.from(this.#catalog.topics())) {
      for (const partition of topic.partitions)
        yield* this.indexBlocks({ view, reader }, topic, partition);
    }
    this.#isFilling = false;
  }

  /**
   * Begins the background work after load(). The next startup will read at most `unreachedBytesMax`
   * bytes of blocks; a lower limit causes more merging.
   */
  start(unreachedBytesMax = UNFLUSHED_BYTES_MAX): void {
    this.#unflushedBytesMax = unreachedBytesMax;
    // Write the current id table to disk if loading read many blocks or filled other tables. Those
    // tables do not store the offsets up to which ids are indexed, which the next startup needs in
    // order to skip the blocks.
    const bytesMax = Math.min(FILLED_BYTES_MAX, unreachedBytesMax);
    const hasReadMuch = this.#unflushedBytes > bytesMax || this.#filledIds > FILLED_IDS_MAX;
    if (this.index.backlog > 0 || hasReadMuch) this.#isFreezeDue = true;
    this.#schedule();
  }

  /** Forgets a topic that was removed, which would otherwise stay in memory until a table is full. */
  removed(topic: Topic): void {
    for (const partition of topic.partitions) this.#touched.delete(partition);
  }

  /** Records that a publish added `bytes` bytes of events to the partition. */
  published(partition: Partition, bytes: number): void {
    this.#touched.add(partition);
    this.#unflushedBytes += bytes;
    if (this.#unflushedBytes >= this.#unflushedBytesMax) this.#isFreezeDue = true;
    this.#schedule();
  }

  /**
   * Indexes a block that was moved here from another shard. The real topic has no partitions here
   * until the move ends, so `topic` is a temporary object that has them.
   */
  indexMovedBlock(view: ReadView, topic: Topic, partitionBlock: PartitionBlock): void {
    this.#addBlock(view, topic, partitionBlock);
    this.#schedule();
  }

  /**
   * Indexes a topic that was just opened. If `hasIds` is true, indexMovedBlock() has already
   * indexed all of its blocks.
   */
  opened(view: ReadView, topic: Topic, hasIds: boolean): void {
    const source = { view: () => view, reader: new SteppedRowReader(() => view) };
    for (const partition of topic.partitions) {
      if (!hasIds) finishSteps(this.indexBlocks(source, topic, partition));
      this.#touched.add(partition);
    }
    this.#isFreezeDue = true;
    this.#schedule();
  }

  rolledBack(view: ReadView): void {
    this.index.reload(view);
    this.#coverageWriter.clear();
    this.#schedule();
  }

  /** Ensures that the event has an index entry that survives expire(before). */
  renew({ topic, number }: Partition, { offset, event }: IdToRetain, before: number): void {
    const { start, end } = findEventIdByteRange(event, 0, event.length);
    const hashes = dedupHashesOf(topic, event.subarray(start, end));
    this.index.renew(hashes, this.#shard.tip, { partition: number, offset, before });
  }

  /** Drops the segments that contain only ids of events created before `before`. */
  expire(before: number): void {
    this.#shard.run((tx) => this.index.expire(tx, before));
  }

  /** Resolves when all ids added so far have been written to segments, with their coverage. */
  async writeAdded(pause: () => Promise<void>): Promise<void> {
    const { index } = this;
    index.freeze();
    const end = index.tablesWritten + index.backlog;
    while (index.tablesWritten < end) {
      this.#step();
      await pause();
    }
    for (let left = this.#coverageWriter.stepsLeft; left > 0; left--) {
      this.#stepCoverage();
      await pause();
    }
  }

  close(): void {
    this.#closed = true;
  }

  #schedule(): void {
    if (!this.index.hasWork && !this.#isFreezeDue && !this.#coverageWriter.hasWork) return;
    if (this.#stepping || this.#closed) return;
    this.#stepping = true;
    this.#clock.soon(() => {
      this.#stepping = false;
      if (this.#closed) return;
      try {
        if (this.#isFreezeDue) this.#freeze();
        else this.#step();
      } catch {
        // The shard accepts no writes now; the next publish tries again.
        return;
      }
      this.#schedule();
    });
  }

  /**
   * Runs one bounded step of writing or merging index segments per tick of the event loop, or
   * several if that work falls behind.
   */
  #step(): void {
    const { backlog, segments } = this.index;
    const hasManySegments = backlog === 0 && segments > SEGMENTS_MAX;
    const slices = Math.max(1, SLICES_BEHIND * (hasManySegments ? 1 : backlog - 1));
    for (let k = 0; k < slices && this.index.hasWork; k++) {
      this.index.step((operation) => this.#shard.run(operation));
    }
    this.#stepCoverage();
  }

  #stepCoverage(): void {
    if (!this.#coverageWriter.hasWork) return;
    const skipped = this.#shard.run((tx) => this.#coverageWriter.step(tx));
    for (const partition of skipped) this.#touched.add(partition);
  }

  #freeze(): void {
    // If only repeated ids were published, there may be no table to write. Then store the offsets
    // up to which ids are indexed right away.
    if (!this.index.freeze() && this.index.backlog === 0) this.#shard.run(this.#coverage());
    this.#isFreezeDue = false;
  }

  #coverage(): DedupCheckpointWriter {
    // Store no offsets during loading, because a partition's offset may be ahead of the ids that
    // have been added.
    if (this.#isFilling) return () => {};
    const offsets: CoveredOffset[] = [];
    for (const partition of this.#touched) offsets.push([partition, partition.appliedOffset]);
    this.#touched = new Set();
    this.#unflushedBytes = 0;
    return (tx) => this.#coverageWriter.store(tx, offsets);
  }

  /** Adds the ids from those blocks of the partition that no segment covers yet. */
  *indexBlocks(source: BlockSource, topic: Topic, partition: Partition): Steps<void> {
    if (partition.nextOffset === 0) return;
    const { view, reader } = source;
    const from = Math.max(source.from ?? 0, readCoveredOffset(view(), partition));
    let isRead = false;
    const add = ([key, row]: Row): void => {
      this.#unflushedBytes += row.length;
      const block = new EventBlock(row, firstOffsetFromBlockKey(key));
      this.#addBlock(view(), topic, { partition, block });
      isRead = true;
    };
    const { blocksPrefix } = partition;
    yield* reader.forEach(blocksPrefix, add, blocksPrefix + encodeKeyU48(from));
    // Add the partition to `#touched` only after the loop. Otherwise an id table that fills up in
    // the loop would record the partition as fully indexed.
    if (isRead) this.#touched.add(partition);
  }

  #addBlock(view: ReadView, topic: Topic, { partition, block }: PartitionBlock): void {
    for (let k = 0; k < block.count; k++) {
      if (block.length(k) > 0) this.#addStored(view, topic, { partition, block, position: k });
    }
  }

  /**
   * Adds a stored event's id to the index. The publish options are not stored, so they are
   * inferred: if an earlier event with the id is unfinished, this event is indexed as a repeat;
   * otherwise it may have replaced the earlier event.
   */
  #addStored(
    view: ReadView,
    topic: Topic,
    event: PartitionBlock & { readonly position: number },
  ): void {
    const { partition, block, position } = event;
    const { bytes, createdAt } = block;
    const start = block.start(position);
    const id = findEventIdByteRange(bytes, start, start + block.length(position));
    const hash1 = primaryDedupHash(topic.id, primaryIdHash(bytes, id.start, id.end));
    const hash2 = secondaryDedupHash(topic.id, secondaryIdHash(bytes, id.start, id.end));
    const own = { partition: partition.number, offset: block.firstOffset + position };
    let first: LocatedEvent | undefined;
    let entries = 0;
    this.#filledIds++;
    const isThere = this.index.candidates(hash1, hash2, view, (number, offset) => {
      if (number === own.partition && offset === own.offset) return true;
      entries++;
      const other = first === undefined ? topic.partitionAt(number) : undefined;
      const stored = other && findStoredEvent(view, other, offset);
      if (other === undefined || stored === undefined || stored.createdAt > createdAt) return false;
      if (bytes.compare(stored.bytes, stored.idStart, stored.idEnd, id.start, id.end) === 0) {
        first = { partition: other, offset, stored };
      }
      return false;
    });
    if (isThere) return;
    if (first !== undefined) {
      const isFull = entries >= REPLACED_ENTRIES_PER_ID_MAX;
      // Check whether the earlier event is finished only if the topic is loaded on this shard. The
      // check needs the topic's groups, which are not known while it is still being moved here.
      const isOpen = this.#catalog.find(topic.ref) === topic;
      if (isOpen ? eventCompletionStateOf(view, first) === "unfinished" : isFull) {
        return this.index.addRepeat([hash1, hash2], view, own);
      }
      if (isFull) this.index.remove(hash1, hash2, first.partition.number, first.offset);
    }
    this.index.add(hash1, hash2, own.partition, own.offset);
  }
}
