/**
 * Who caches which keys, and hears when one of them changes (CLIENT TRACKING). In one of two ways:
 *
 *   by reading    the keys that it has read are remembered here; it hears once, and again after it
 *                 has read the key again
 *   by prefix     it hears of all keys that begin so, and nothing is remembered
 *
 * Bounds: so many keys are remembered (`keysMax`), and KEPT_BYTES_MAX. Above that the oldest are
 * forgotten, which their readers hear as if they had changed.
 */
import { joinKey, keyU32 } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import { getOrCreate } from "../../base/maps.ts";
import type { ToldKey } from "./pubsub.ts";

const KEPT_BYTES_MAX = 128 * 1024 * 1024;
/** About what a remembered key needs beside its bytes, and each more reader of it. */
const ENTRY_BYTES = 120;
const READER_BYTES = 40;
/** Default of tracking-table-max-keys. */
const KEYS_MAX = 1_000_000;
/** If more keys must go at once, the readers are told to forget everything. */
const DROPPED_SINGLY_MAX = 10_000;

/** Somebody who caches keys. */
export interface KeyTracker {
  /** Of newId(). */
  readonly id: number;
  /** The context of its own operations, if it does not want to hear of them. */
  readonly ignored: object | undefined;
  /** Whether it may hear of the key; asked for prefixes only. */
  mayKnow(about: ToldKey): boolean;
  /** These keys have changed, or may have; undefined: all. */
  forget(keys: readonly Key[] | undefined): void;
}

export interface ChangedKey extends ToldKey {
  readonly namespaceId: number;
  /** The context of the operation that has changed it. */
  readonly by: object;
}

/** The trackers in the processes of other shards. */
export interface OtherTrackers {
  readonly isOn: boolean;
  changed(change: ChangedKey): void;
  /** The first tracker here has come, or the last one has gone. */
  toggled(): void;
}

export class KeyTracking {
  others: OtherTrackers | undefined;
  readonly #trackers = new Map<number, KeyTracker>();
  /** Ids by namespace and key; some may be of trackers that are gone. */
  readonly #readers = new Map<Key, number | Set<number>>();
  /** Goes through the keys from the oldest on, as they are dropped. */
  #oldest: Iterator<Key> = this.#readers.keys();
  #readersCount = 0;
  #keptBytes = 0;
  #keysMax = KEYS_MAX;
  #lastId = 0;
  readonly #prefixes = new Map<Key, Set<KeyTracker>>();
  /** Changes of this turn that trackers by prefix will hear together. */
  #changes: ChangedKey[] = [];

  /** Somebody tracks keys. Check this before describing a change. */
  get isOn(): boolean {
    return this.#trackers.size > 0 || this.others?.isOn === true;
  }

  get trackerCount(): number {
    return this.#trackers.size;
  }

  get keyCount(): number {
    return this.#readers.size;
  }

  /** Readers of all remembered keys together. */
  get itemCount(): number {
    return this.#readersCount;
  }

  get prefixCount(): number {
    return this.#prefixes.size;
  }

  get keysMax(): number {
    return this.#keysMax;
  }

  /** 0: no limit but that of memory. */
  set keysMax(count: number) {
    this.#keysMax = count;
    this.#makeRoom();
  }

  newId(): number {
    return ++this.#lastId;
  }

  /** Tracks what it reads or, if there are some, keys with these prefixes, beside earlier ones. */
  add(tracker: KeyTracker, prefixes: readonly Key[]): void {
    this.#trackers.set(tracker.id, tracker);
    if (this.#trackers.size === 1) this.others?.toggled();
    for (const prefix of prefixes) {
      getOrCreate(this.#prefixes, prefix, () => new Set()).add(tracker);
    }
  }

  /** It hears nothing any more. What it has read is forgotten in time. */
  remove(tracker: KeyTracker): void {
    if (!this.#trackers.delete(tracker.id)) return;
    for (const [prefix, trackers] of this.#prefixes) {
      if (trackers.delete(tracker) && trackers.size === 0) this.#prefixes.delete(prefix);
    }
    if (this.#trackers.size > 0) return;
    this.#clear();
    this.others?.toggled();
  }

  /** It has read keys: it hears when they change. */
  remember({ id }: KeyTracker, namespaceId: number, keys: readonly Key[]): void {
    const namespace = keyU32(namespaceId);
    for (const key of keys) {
      const row = joinKey(namespace, key);
      const known = this.#readers.get(row);
      if (known === id || (typeof known === "object" && known.has(id))) continue;
      this.#readersCount++;
      this.#keptBytes += READER_BYTES;
      if (typeof known === "object") known.add(id);
      else if (known !== undefined) this.#readers.set(row, new Set([known, id]));
      else {
        this.#readers.set(row, id);
        this.#keptBytes += ENTRY_BYTES + row.length;
      }
    }
    this.#makeRoom();
  }

  /** Whether the tracker has read the key since its last invalidation. */
  isReadBy({ id }: KeyTracker, namespaceId: number, key: Key): boolean {
    const readers = this.#readers.get(joinKey(keyU32(namespaceId), key));
    return typeof readers === "object" ? readers.has(id) : readers === id;
  }

  /** A key has changed, and readers see it. */
  changed(change: ChangedKey): void {
    this.others?.changed(change);
    this.hear(change);
  }

  /** The same for the trackers of this process alone. */
  hear(change: ChangedKey): void {
    const { namespaceId, key, by } = change;
    this.#tell(joinKey(keyU32(namespaceId), key), by);
    if (this.#prefixes.size === 0) return;
    if (this.#changes.push(change) === 1) void Promise.resolve().then(() => this.#tellTogether());
  }

  /** Many keys have changed: all forget all. */
  allChanged(): void {
    this.#clear();
    for (const tracker of this.#trackers.values()) tracker.forget(undefined);
  }

  /** Tells the readers of a row's key, and forgets them. */
  #tell(row: Key, by: object | undefined): void {
    const readers = this.#readers.get(row);
    if (readers === undefined) return;
    const ids = typeof readers === "number" ? [readers] : [...readers];
    this.#readers.delete(row);
    this.#readersCount -= ids.length;
    this.#keptBytes -= ENTRY_BYTES + row.length + READER_BYTES * ids.length;
    const keys = [row.slice(keyU32(0).length)];
    for (const id of ids) {
      const tracker = this.#trackers.get(id);
      if (tracker !== undefined && (by === undefined || tracker.ignored !== by)) {
        tracker.forget(keys);
      }
    }
  }

  #tellTogether(): void {
    const changes = this.#changes;
    this.#changes = [];
    for (const [prefix, trackers] of this.#prefixes) {
      const about = changes.filter(({ key }) => key.startsWith(prefix));
      if (about.length === 0) continue;
      // Most trackers hear the same, which is then encoded once.
      const all = [...new Set(about.map(({ key }) => key))];
      for (const tracker of trackers) {
        const heard = about.filter((each) => {
          return tracker.ignored !== each.by && tracker.mayKnow(each);
        });
        if (heard.length === 0) continue;
        const isAll = heard.length === about.length;
        tracker.forget(isAll ? all : [...new Set(heard.map(({ key }) => key))]);
      }
    }
  }

  #makeRoom(): void {
    const keysMax = this.#keysMax === 0 ? Number.POSITIVE_INFINITY : this.#keysMax;
    if (this.#readers.size - keysMax > DROPPED_SINGLY_MAX) {
      this.allChanged();
      return;
    }
    while (this.#readers.size > keysMax || this.#keptBytes > KEPT_BYTES_MAX) {
      const oldest = this.#oldest.next();
      if (oldest.done === true) this.#oldest = this.#readers.keys();
      else this.#tell(oldest.value, undefined);
    }
  }

  #clear(): void {
    this.#readers.clear();
    this.#oldest = this.#readers.keys();
    this.#readersCount = 0;
    this.#keptBytes = 0;
  }
}
