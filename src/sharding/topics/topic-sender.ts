/**
 * Reads the rows of a topic, or of some of its partitions, for another shard while the topic is in
 * use. What is written to rows that were read already is sent again, so the pages add up to the
 * newest state.
 */
import { CronosError } from "../../base/errors.ts";
import { keyU16, keyU32, readKeyU16 } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import { dedupReachPrefix, notePrefix, prefixEnd } from "../../models/events/topics/rows.ts";
import { perPartitionPrefixes, perTopicPrefixes } from "../../models/events/topics/rows.ts";
import type { WriteSink } from "../../shard/write-overlay.ts";
import type { ReadView } from "../../store/base-tree.ts";

/** Of changed rows, and again of new ones. */
const PAGE_BYTES = 512 * 1024;
/** The copy is to be twice as fast as the writers, but for so much. */
const OUTRUN_BYTES = 4 * 1024 * 1024;
/** What a row costs beside its bytes. */
const ROW_BYTES = 128;
/** The kind and the topic's id. */
const PREFIX_LENGTH = 6;

export interface RowsPage {
  /** To be deleted before the rows are written. */
  readonly ranges: readonly (readonly [start: Key, end: Key])[];
  /** Without a value it is deleted. */
  readonly rows: readonly (readonly [key: Key, value?: Uint8Array | undefined])[];
  /** All rows have been sent once. */
  readonly isScanned: boolean;
  /** No changed row is left to send. */
  readonly isCurrent: boolean;
  /** So much is written that the copy would not end. */
  readonly isOutrun: boolean;
}

/** Partitions that move without the rest of their topic. */
export interface MovingPart {
  readonly partitions: readonly number[];
  /** The shard has no others: the history of events goes along, which is of no partition. */
  readonly isLast: boolean;
}

export class TopicSender implements WriteSink {
  readonly topicId: number;
  /** The tip has rolled back: what was sent may never have happened. */
  isSpoiled = false;
  readonly #prefixes: ReadonlySet<Key>;
  readonly #partitions: ReadonlySet<number> | undefined;
  /** Those that are not read to their end, ascending. */
  readonly #left: Key[];
  /** The first key that was not read. */
  #cursor: Key = "";
  readonly #changed = new Set<Key>();
  #owedBytes = 0;
  #ranges: [Key, Key][] = [];

  constructor(topicId: number, part?: MovingPart) {
    this.topicId = topicId;
    this.#partitions = part && new Set(part.partitions);
    const ofPart = [...perPartitionPrefixes.keys(), ...(part?.isLast === true ? [notePrefix] : [])];
    // Each shard has its own index of ids.
    const kinds = (part ? ofPart : perTopicPrefixes).filter((kind) => kind !== dedupReachPrefix);
    const prefixes = kinds.map((kind) => kind + keyU32(topicId));
    this.#prefixes = new Set(prefixes);
    const narrowed = (prefix: Key): Key[] => {
      const isNext = part !== undefined && numberAt(prefix) === PREFIX_LENGTH;
      return isNext ? part.partitions.map((number) => prefix + keyU16(number)) : [prefix];
    };
    this.#left = prefixes.flatMap(narrowed).sort();
  }

  /** It sends some partitions, and no groups. */
  get isPart(): boolean {
    return this.#partitions !== undefined;
  }

  put(key: Key, value?: Uint8Array): void {
    if (!this.#isOwn(key)) return;
    this.#owedBytes += 2 * bytesOf(value);
    if (this.#wasRead(key)) this.#changed.add(key);
  }

  delete(key: Key): void {
    this.put(key);
  }

  deleteRange(start: Key, end: Key | undefined): void {
    if (end === undefined || !this.#isOwn(start) || !this.#wasRead(start)) return;
    if (this.#partitions === undefined || start.length >= numberAt(start) + 2) {
      return void this.#ranges.push([start, end]);
    }
    // That of a group: the other shard may have more partitions of it.
    for (const number of start.length === numberAt(start) ? this.#partitions : []) {
      this.#ranges.push([start + keyU16(number), prefixEnd(start + keyU16(number))]);
    }
  }

  page(tip: ReadView): RowsPage {
    if (this.isSpoiled) throw new CronosError("UNAVAILABLE", "Its shard could not store a write");
    const ranges = this.#ranges;
    this.#ranges = [];
    const rows = [...this.#changedRows(tip), ...this.#newRows(tip)];
    const sent = rows.reduce((sum, [, value]) => sum + bytesOf(value), 0);
    this.#owedBytes = Math.max(0, this.#owedBytes - sent);
    const [isScanned, isCurrent] = [this.#left.length === 0, this.#changed.size === 0];
    return { ranges, rows, isScanned, isCurrent, isOutrun: this.#owedBytes > OUTRUN_BYTES };
  }

  #wasRead(key: Key): boolean {
    return this.#left.length === 0 || key < this.#cursor;
  }

  #isOwn(key: Key): boolean {
    if (!this.#prefixes.has(key.slice(0, PREFIX_LENGTH))) return false;
    if (this.#partitions === undefined || key.length < numberAt(key) + 2) return true;
    return this.#partitions.has(readKeyU16(key, numberAt(key)));
  }

  *#changedRows(tip: ReadView): Generator<RowsPage["rows"][number]> {
    let sent = 0;
    for (const key of this.#changed) {
      if (sent >= PAGE_BYTES) return;
      this.#changed.delete(key);
      const value = tip.get(key);
      sent += bytesOf(value);
      yield [key, value && Buffer.from(value)];
    }
  }

  *#newRows(tip: ReadView): Generator<RowsPage["rows"][number]> {
    let sent = 0;
    for (let prefix = this.#left[0]; prefix !== undefined; prefix = this.#left[0]) {
      const start = this.#cursor > prefix ? this.#cursor : prefix;
      for (const [key, value] of tip.range(start, prefixEnd(prefix))) {
        this.#cursor = key;
        if (sent >= PAGE_BYTES) return;
        sent += bytesOf(value);
        // It is sent when this turn is over.
        if (this.#isOwn(key)) yield [key, Buffer.from(value)];
      }
      this.#left.shift();
    }
  }
}

/** Where the key has the number of a partition. */
function numberAt(key: Key): number {
  return perPartitionPrefixes.get(key.slice(0, 2)) ?? Infinity;
}

function bytesOf(value: Uint8Array | undefined): number {
  return ROW_BYTES + (value?.length ?? 0);
}
