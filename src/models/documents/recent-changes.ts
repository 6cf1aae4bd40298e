/**
 * Keeps the latest changes of unwatched buckets in memory, so that a change feed can start slightly
 * in the past even though the changes were not stored. After eviction, only the time of each
 * bucket's newest evicted change is known. A feed that starts at or before that time has lost
 * history.
 *
 * Documents are copied into a ring buffer, because references would keep whole messages and
 * memtables alive. Each change is stored as: kind u8, length before u32, length after u32, both
 * documents.
 */
import type { WrittenDocument } from "./bucket-writer.ts";
import { isScopeAffected, encodeWatchedScope } from "./change-scope.ts";
import type { WatchedScope } from "./change-scope.ts";
import { encodeChange } from "./changes.ts";
import type { ChangedBucket, StoredChange } from "./changes.ts";
import { RecentChangeEncoder } from "./recent-changes-codec.ts";
import type { RecentChange } from "./recent-changes-codec.ts";

export const RECENT_CHANGES_BUFFER_BYTES = 4 * 1024 * 1024;
/** The maximum number of changes in memory. A new watch stores them in one short operation. */
export const RECENT_CHANGES_MAX = 5_000;
/**
 * The maximum number of buckets for which the time of the newest lost change is tracked. Beyond
 * this, a single time covers all buckets.
 */
const LOST_MAX = 10_000;
const HEADER_BYTES = 9;
const kinds = ["insert", "update", "replace", "delete"] as const;

/**
 * Collects one operation's writes to a bucket, and discards them if they outgrow the ring buffer of
 * recent changes.
 */
export class UnwatchedWriteCollector {
  readonly written: WrittenDocument[] = [];
  count = 0;
  bytes = 0;

  get fits(): boolean {
    return this.bytes <= RECENT_CHANGES_BUFFER_BYTES / 2 && this.count <= RECENT_CHANGES_MAX;
  }

  add(written: WrittenDocument): void {
    this.count++;
    this.bytes += HEADER_BYTES + (written.before?.length ?? 0) + (written.after?.length ?? 0);
    if (this.fits) this.written.push(written);
    else this.written.length = 0;
  }
}

interface Entry {
  readonly place: ChangedBucket;
  readonly time: number;
  count: number;
  /**
   * The offset in the ring. It grows without wrapping, so it is used modulo
   * RECENT_CHANGES_BUFFER_BYTES.
   */
  readonly start: number;
  /** The change itself if it has no documents and is therefore not stored in the ring. */
  readonly other: StoredChange | undefined;
}

export class RecentChangeBuffer {
  #ring: Buffer | undefined;
  #end = 0;
  #entries: Entry[] = [];
  /** The index of the oldest entry that has not been evicted. */
  #first = 0;
  #count = 0;
  /** Whether the last entry ends at the ring's write position, so that it can be extended. */
  #isLastAtEnd = false;
  readonly #lost = new Map<WatchedScope, number>();
  #allLostAt = -1;

  /** Discards all changes and treats everything up to and including `time` as lost. */
  reset(time: number): void {
    this.#entries = [];
    this.#first = this.#count = 0;
    this.#lost.clear();
    this.#allLostAt = time;
  }

  addWrites(changedBucket: ChangedBucket, writes: UnwatchedWriteCollector, time: number): void {
    if (!writes.fits)
      return this.markLost(encodeWatchedScope(changedBucket.namespace, changedBucket.bucket), time);
    const ring = (this.#ring ??= Buffer.allocUnsafeSlow(RECENT_CHANGES_BUFFER_BYTES));
    const left = RECENT_CHANGES_BUFFER_BYTES - (this.#end % RECENT_CHANGES_BUFFER_BYTES);
    const start = writes.bytes > left ? this.#end + left : this.#end;
    const joined =
      start % RECENT_CHANGES_BUFFER_BYTES === 0 ? undefined : this.#joinable(changedBucket, time);
    this.#end = start + writes.bytes;
    if (joined !== undefined) joined.count += writes.count;
    else
      this.#entries.push({
        place: changedBucket,
        time,
        count: writes.count,
        start,
        other: undefined,
      });
    this.#isLastAtEnd = true;
    this.#evictOldest(writes.count);
    let at = start % RECENT_CHANGES_BUFFER_BYTES;
    for (const { kind, before, after } of writes.written) {
      ring[at] = kinds.indexOf(kind);
      ring.writeUInt32LE(before?.length ?? 0, at + 1);
      ring.writeUInt32LE(after?.length ?? 0, at + 5);
      at += HEADER_BYTES;
      if (before !== undefined) ring.set(before, at);
      at += before?.length ?? 0;
      if (after !== undefined) ring.set(after, at);
      at += after?.length ?? 0;
    }
  }

  /** Adds a change without documents. Its `bytes` count against the ring to bound memory use. */
  addOther(change: StoredChange, time: number, bytes: number): void {
    const start = this.#end;
    this.#end += bytes;
    this.#entries.push({ place: change, time, count: 1, start, other: change });
    this.#evictOldest(1);
  }

  /** Marks the changes in `changed` as lost up to `time`. Affected feeds must start later. */
  markLost(changed: WatchedScope, time: number): void {
    if (time > (this.#lost.get(changed) ?? this.#allLostAt)) this.#lost.set(changed, time);
    if (this.#lost.size <= LOST_MAX) return;
    this.markAllLost(this.lostAt(encodeWatchedScope()));
    this.#lost.clear();
  }

  markAllLost(time: number): void {
    this.#allLostAt = Math.max(this.#allLostAt, time);
  }

  /** Returns the time of the newest lost change in the scope, or -1 if none was lost. */
  lostAt(scope: WatchedScope): number {
    let newest = this.#allLostAt;
    for (const [changed, time] of this.#lost) {
      if (time > newest && isScopeAffected(scope, changed)) newest = time;
    }
    return newest;
  }

  /**
   * Returns the time of the scope's newest retained change up to `until`, or -1 if there is none.
   */
  newestAt(scope: WatchedScope, until = Number.POSITIVE_INFINITY): number {
    return this.#within(scope).findLast(({ time }) => time <= until)?.time ?? -1;
  }

  /** Returns the scope's changes from `since` on, oldest first. */
  from(scope: WatchedScope, since: number): RecentChange[] {
    const encoder = new RecentChangeEncoder();
    const changes: RecentChange[] = [];
    for (const entry of this.#within(scope)) {
      const { time, other } = entry;
      if (time < since) continue;
      if (other === undefined) changes.push(...this.#read(entry, encoder));
      else changes.push({ time, row: encodeChange({ ...other, happenedAt: time }, 0) });
    }
    return changes;
  }

  /** Removes the changes of a newly watched scope, once they have been stored or marked as lost. */
  remove(scope: WatchedScope): void {
    const removed = new Set(this.#within(scope));
    for (const { count } of removed) this.#count -= count;
    this.#entries = this.#entries.slice(this.#first).filter((entry) => !removed.has(entry));
    this.#isLastAtEnd = false;
    this.#first = 0;
  }

  #within(scope: WatchedScope): readonly Entry[] {
    return this.#entries
      .slice(this.#first)
      .filter(({ place }) =>
        isScopeAffected(scope, encodeWatchedScope(place.namespace, place.bucket)),
      );
  }

  /**
   * Returns the last entry if it has the same bucket and millisecond and can be extended. One entry
   * per operation would cost more in garbage collection than copying the documents does, and
   * changes of the same millisecond are lost together anyway.
   */
  #joinable({ namespace, bucket, uuid }: ChangedBucket, time: number): Entry | undefined {
    const last = this.#entries.length > this.#first ? this.#entries.at(-1) : undefined;
    if (last?.time !== time || last.other !== undefined || !this.#isLastAtEnd) return undefined;
    const { place } = last;
    const isSame = place.uuid === uuid && place.bucket === bucket && place.namespace === namespace;
    return isSame ? last : undefined;
  }

  #evictOldest(added: number): void {
    const entries = this.#entries;
    this.#count += added;
    for (let old = entries[this.#first]; old !== undefined; old = entries[++this.#first]) {
      if (this.#count <= RECENT_CHANGES_MAX && old.start >= this.#end - RECENT_CHANGES_BUFFER_BYTES)
        break;
      this.#count -= old.count;
      this.markLost(encodeWatchedScope(old.place.namespace, old.place.bucket), old.time);
    }
    if (this.#first < RECENT_CHANGES_MAX / 8) return;
    entries.splice(0, this.#first);
    this.#first = 0;
  }

  *#read(
    { place, time, count, start }: Entry,
    encoder: RecentChangeEncoder,
  ): Iterable<RecentChange> {
    const ring = this.#ring as Buffer;
    let at = start % RECENT_CHANGES_BUFFER_BYTES;
    const next = (length: number): Buffer | undefined => {
      return length === 0 ? undefined : ring.subarray(at, (at += length));
    };
    for (let left = count; left > 0; left--) {
      const kind = kinds[ring[at] as number] as WrittenDocument["kind"];
      const old = ring.readUInt32LE(at + 1);
      const fresh = ring.readUInt32LE(at + 5);
      at += HEADER_BYTES;
      const before = next(old);
      const after = next(fresh);
      yield { time, row: encoder.encode(place, { kind, before, after }, time) };
    }
  }
}
