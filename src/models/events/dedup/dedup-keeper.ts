/**
 * Keeps the dedup index in step with the blocks: fills it when the database is opened, has its full
 * tables written and merged in the background, and writes down how far the ids of each partition
 * are in segments (the *reach*), so that only the blocks after it are read at the next start.
 *
 * A start is to be quick, so a table is written before it is full when its ids' blocks are large;
 * with the reach goes a checkpoint of the partition, which saves reading those blocks, too.
 */
import { keyU48 } from "../../../base/key.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Shard } from "../../../shard/shard.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { Block } from "../topics/block.ts";
import type { Catalog } from "../topics/catalog.ts";
import { mixHash1, mixHash2 } from "./dedup-hash.ts";
import type { CoverageWriter } from "./dedup.ts";
import { DedupIndex, REPLACED_MAX } from "./dedup.ts";
import { hashId1, hashId2 } from "../messages/event-list.ts";
import { hashesOf } from "./find-event.ts";
import { progressOf } from "./known-id.ts";
import type { StoredAt } from "./known-id.ts";
import type { NeededId } from "./needed-ids.ts";
import { findStored } from "../topics/lookup.ts";
import { putCheckpoint } from "../topics/partition-checkpoint.ts";
import type { Partition } from "../topics/partition.ts";
import { blockKeyOffset, dedupReachKey } from "../topics/rows.ts";
import { findId } from "../messages/stored-event.ts";
import type { Topic } from "../topics/topic.ts";

/** Bytes of blocks after the reach: about 0.2 s of reading at the next start. */
const UNREACHED_BYTES_MAX = 64 * 1024 * 1024;
/**
 * Slices in a turn, about 0.3 ms each, for each frozen table that waits after the first one, or
 * when merging falls behind. A table has 55: however many ids a turn adds, few tables wait.
 */
const SLICES_BEHIND = 8;
const SEGMENTS_MAX = 16;
/** A start that read more than this has the reach moved, so that the next one need not. */
const FILLED_BYTES_MAX = 16 * 1024 * 1024;
const FILLED_IDS_MAX = 50_000;

interface BlockPlace {
  readonly partition: Partition;
  readonly block: Block;
}

export class DedupKeeper {
  readonly index: DedupIndex;
  readonly #shard: Shard;
  readonly #clock: Clock;
  readonly #catalog: Catalog;
  /** Partitions with ids that are in no frozen table yet. */
  #touched = new Set<Partition>();
  /** Bytes of the blocks of these ids. */
  #unreachedBytes = 0;
  #unreachedBytesMax = UNREACHED_BYTES_MAX;
  /** Ids of blocks that are stored are being added. */
  #isFilling = false;
  #filledIds = 0;
  /** The active table is to be frozen, so that the reach moves. */
  #isFreezeDue = false;
  #stepping = false;
  #closed = false;

  constructor(shard: Shard, clock: Clock, catalog: Catalog) {
    this.#shard = shard;
    this.#clock = clock;
    this.#catalog = catalog;
    this.index = new DedupIndex(() => this.#coverage());
  }

  /**
   * Fills the index from segments and from the blocks after them. The next start will read at most
   * `unreachedBytesMax` of blocks; the less, the more merging.
   */
  start(view: ReadView, unreachedBytesMax = UNREACHED_BYTES_MAX): void {
    this.#unreachedBytesMax = unreachedBytesMax;
    this.index.load(view);
    this.#isFilling = true;
    for (const topic of this.#catalog.topics()) {
      for (const partition of topic.partitions) this.#readBlocks(view, topic, partition);
    }
    this.#isFilling = false;
    // Tables that filled up meanwhile do not record the reach; the last one does.
    const bytesMax = Math.min(FILLED_BYTES_MAX, unreachedBytesMax);
    const hasReadMuch = this.#unreachedBytes > bytesMax || this.#filledIds > FILLED_IDS_MAX;
    if (this.index.backlog > 0 || hasReadMuch) this.#isFreezeDue = true;
    this.#schedule();
  }

  /** The partition got events, stored in so many bytes; they are the tip. */
  published(partition: Partition, bytes: number): void {
    this.#touched.add(partition);
    this.#unreachedBytes += bytes;
    if (this.#unreachedBytes >= this.#unreachedBytesMax) this.#isFreezeDue = true;
    this.#schedule();
  }

  /** A block of a closed topic has come from another shard. `topic` is an open copy of it. */
  arrived(view: ReadView, topic: Topic, place: BlockPlace): void {
    this.#addBlock(view, topic, place);
    this.#schedule();
  }

  /** The topic was opened. With `hasIds`, arrived() has seen all of its blocks. */
  opened(view: ReadView, topic: Topic, hasIds: boolean): void {
    for (const partition of topic.partitions) {
      if (!hasIds) this.#readBlocks(view, topic, partition);
      this.#touched.add(partition);
    }
    this.#isFreezeDue = true;
    this.#schedule();
  }

  rolledBack(view: ReadView): void {
    this.index.reload(view);
    this.#schedule();
  }

  /** Gives the event an entry that outlives expire(before), unless it has one. */
  renew({ topic, number }: Partition, { offset, event }: NeededId, before: number): void {
    const { start, end } = findId(event, 0, event.length);
    const hashes = hashesOf(topic, event.subarray(start, end));
    this.index.renew(hashes, this.#shard.tip, { partition: number, offset, before });
  }

  /** Forgets ids of events created before `before`, where whole segments are that old. */
  expire(before: number): void {
    this.#shard.run((tx) => this.index.expire(tx, before));
  }

  /** Resolves when what was added until now is in segments. */
  async writeAdded(pause: () => Promise<void>): Promise<void> {
    const { index } = this;
    index.freeze();
    const end = index.tablesWritten + index.backlog;
    while (index.tablesWritten < end) {
      this.#step();
      await pause();
    }
  }

  close(): void {
    this.#closed = true;
  }

  #schedule(): void {
    if (!this.index.hasWork && !this.#isFreezeDue) return;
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

  /** Usually one slice in a turn of the event loop; more when ids come faster than that. */
  #step(): void {
    const { backlog, segments } = this.index;
    const hasManySegments = backlog === 0 && segments > SEGMENTS_MAX;
    const slices = Math.max(1, SLICES_BEHIND * (hasManySegments ? 1 : backlog - 1));
    for (let k = 0; k < slices && this.index.hasWork; k++) {
      this.index.step((operation) => this.#shard.run(operation));
    }
  }

  #freeze(): void {
    // Without new ids, only repeated ones, there may be no table that would move the reach.
    if (!this.index.freeze() && this.index.backlog === 0) this.#shard.run(this.#coverage());
    this.#isFreezeDue = false;
  }

  #coverage(): CoverageWriter {
    // A partition's offset does not show yet which of its ids were added.
    if (this.#isFilling) return () => {};
    const reach = Array.from(this.#touched, (partition) => ({
      partition,
      offset: partition.appliedOffset,
    }));
    this.#touched = new Set();
    this.#unreachedBytes = 0;
    return (tx) => {
      for (const { partition, offset } of reach) {
        const { topic, number } = partition;
        if (this.#catalog.find(topic.ref) !== topic) continue;
        const value = tx.reserve(dedupReachKey(topic.id, number), 6);
        value.writeUIntLE(offset, 0, 6);
        putCheckpoint(tx, partition);
      }
    };
  }

  /** Adds the ids of the partition's blocks after its reach. */
  #readBlocks(view: ReadView, topic: Topic, partition: Partition): void {
    const value = view.get(dedupReachKey(topic.id, partition.number));
    const from = value === undefined ? 0 : Buffer.from(value).readUIntLE(0, 6);
    const { blocksPrefix, blocksEnd } = partition;
    let isRead = false;
    for (const [key, row] of view.range(blocksPrefix + keyU48(from), blocksEnd)) {
      this.#unreachedBytes += row.length;
      this.#addBlock(view, topic, { partition, block: new Block(row, blockKeyOffset(key)) });
      isRead = true;
    }
    // Only now: a table that fills up meanwhile must not record the partition's reach.
    if (isRead) this.#touched.add(partition);
  }

  #addBlock(view: ReadView, topic: Topic, { partition, block }: BlockPlace): void {
    for (let k = 0; k < block.count; k++) {
      if (block.length(k) > 0) this.#addStored(view, topic, { partition, block, position: k });
    }
  }

  /**
   * Adds a stored event's id. How it was published is not stored: it becomes a repeat if an earlier
   * event with the id is unfinished, and otherwise it may have replaced that event.
   */
  #addStored(
    view: ReadView,
    topic: Topic,
    event: BlockPlace & { readonly position: number },
  ): void {
    const { partition, block, position } = event;
    const { bytes, createdAt } = block;
    const start = block.start(position);
    const id = findId(bytes, start, start + block.length(position));
    const hash1 = mixHash1(topic.id, hashId1(bytes, id.start, id.end));
    const hash2 = mixHash2(topic.id, hashId2(bytes, id.start, id.end));
    const own = { partition: partition.number, offset: block.firstOffset + position };
    let first: StoredAt | undefined;
    let entries = 0;
    this.#filledIds++;
    const isThere = this.index.candidates(hash1, hash2, view, (number, offset) => {
      if (number === own.partition && offset === own.offset) return true;
      entries++;
      const other = first === undefined ? topic.partitionAt(number) : undefined;
      const stored = other && findStored(view, other, offset);
      if (other === undefined || stored === undefined || stored.createdAt > createdAt) return false;
      if (bytes.compare(stored.bytes, stored.idStart, stored.idEnd, id.start, id.end) === 0) {
        first = { partition: other, offset, stored };
      }
      return false;
    });
    if (isThere) return;
    if (first !== undefined) {
      const isFull = entries >= REPLACED_MAX;
      // The groups of a topic that is still arriving are not known.
      const isOpen = this.#catalog.find(topic.ref) === topic;
      if (isOpen ? progressOf(view, first) === "unfinished" : isFull) {
        return this.index.addRepeat([hash1, hash2], view, own);
      }
      if (isFull) this.index.remove(hash1, hash2, first.partition.number, first.offset);
    }
    this.index.add(hash1, hash2, own.partition, own.offset);
  }
}
