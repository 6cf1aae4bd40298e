/**
 * One partition on a small store. The test stores, fires and settles events explicitly, so that
 * retention, lookups and restarts can be tested without a database.
 */
import { encodeKeyU48 } from "../../src/base/key.ts";
import { shardTimeMs } from "../../src/base/ids.ts";
import {
  EventBlock,
  encodedBlockBytes,
  groupByDueTime,
  writeBlock,
} from "../../src/models/events/topics/block.ts";
import { EventList } from "../../src/models/events/messages/event-list.ts";
import { appendFiredLog } from "../../src/models/events/topics/fired-log.ts";
import { restorePartitionCounters } from "../../src/models/events/topics/partition-checkpoint.ts";
import { Partition } from "../../src/models/events/topics/partition.ts";
import { putDueSpan } from "../../src/models/events/topics/due-index.ts";
import {
  firstOffsetFromBlockKey,
  offsetFromDueIndexKey,
  timeFromDueIndexKey,
} from "../../src/models/events/topics/rows.ts";
import type { DueSpan } from "../../src/models/events/topics/due-span.ts";
import { RowStore } from "./row-store.ts";

export class PartitionFixture {
  readonly store = new RowStore();
  readonly settings = { dedupTtlMs: 1000, retentionMs: 0 };
  partition = this.#open();
  readonly #list = new EventList();

  /** Stores a block of events with the given due times and adds them to the due index. */
  publish(dues: readonly number[], payloadBytes = 100): void {
    const { partition } = this;
    const first = partition.nextOffset;
    const payload = Buffer.alloc(payloadBytes, 1);
    this.#list.encodeAll(
      dues.map((at, k) => ({ topic: "t", id: `e${first + k}`, at, payload, meta: { k: "v" } })),
    );
    const list = this.#list;
    const size = list.end[dues.length - 1] as number;
    const sameDue = dues.every((due) => due === dues[0]);
    const total = encodedBlockBytes(dues.length, sameDue, size);
    this.store.run((tx) => {
      const source = {
        bytes: list.bytes,
        createdAt: tx.now,
        count: dues.length,
        start: (k: number) => list.start[k] as number,
        end: (k: number) => list.end[k] as number,
        due: (k: number) => dues[k] as number,
      };
      writeBlock(tx.reserve(partition.blocksPrefix + encodeKeyU48(first), total), source, sameDue);
      for (const { due, position, count } of groupByDueTime(
        dues.length,
        (k) => dues[k] as number,
      )) {
        putDueSpan(tx, partition, { due, offset: first + position, count });
      }
    });
    partition.nextOffset += dues.length;
    partition.bytes += total;
  }

  /** Moves the due events to the fired log, as one row. */
  fire(now: number): void {
    const { partition, store } = this;
    const spans: DueSpan[] = [];
    store.now = shardTimeMs(now);
    store.run((tx) => {
      for (const [key, value] of store.range(partition.duesPrefix, partition.duesEnd)) {
        if (timeFromDueIndexKey(key) > now) break;
        const count = Buffer.from(value).readUInt32LE(0);
        spans.push({ due: timeFromDueIndexKey(key), offset: offsetFromDueIndexKey(key), count });
        tx.delete(key);
      }
      if (spans.length > 0) appendFiredLog(tx, partition, { spans });
    });
    partition.durableSequence = partition.nextSequence;
  }

  /** Replaces all groups with one that has settled every event before `sequence`. */
  settle(sequence: number, ephemeral = false): void {
    this.partition.positions.clear();
    const nothing = (): void => {};
    this.partition.positions.add({
      offer: nothing,
      groupId: 1,
      cancelledCount: undefined,
      settledSequence: sequence,
      waiting: 0,
      ephemeral,
      whereIs: () => "acknowledged",
      isCertainlyDead: () => false,
      cancel: nothing,
      leaveOut: nothing,
      settledSequenceIn: () => undefined,
      rowsIn: () => [],
      offsetsWithRows: () => [],
      hasRowsIn: () => false,
      waitingEvent: () => undefined,
    });
  }

  /** Reloads the partition from its rows, as a restart does, but without its groups. */
  restart(): void {
    this.partition = this.#open();
  }

  blocks(): readonly EventBlock[] {
    const { blocksPrefix, blocksEnd } = this.partition;
    const rows = this.store.range(blocksPrefix, blocksEnd);
    return rows.map(([key, row]) => new EventBlock(row, firstOffsetFromBlockKey(key)));
  }

  /** Returns the offsets of the stored events. */
  stored(): readonly number[] {
    return this.blocks().flatMap((block) =>
      Array.from({ length: block.count }, (_, k) => k)
        .filter((k) => !block.isGone(k))
        .map((k) => block.firstOffset + k),
    );
  }

  /** Returns the total size of the block rows, computed from the rows themselves. */
  countedBytes(): number {
    return this.blocks().reduce((sum, { bytes }) => sum + bytes.length, 0);
  }

  #open(): Partition {
    const topic = { id: 1, name: "t", ref: "t", settings: this.settings };
    const partition = new Partition(topic, 0);
    restorePartitionCounters(this.store, partition);
    return partition;
  }
}
