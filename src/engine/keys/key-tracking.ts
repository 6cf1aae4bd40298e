/**
 * Sends invalidations to clients that cache keys (CLIENT TRACKING). There are two modes:
 *
 *   by reads    the keys that a client reads are recorded; it is notified once per key, and again
 *               only after it has read the key again
 *   by prefix   a client is notified of every key with the prefix, and nothing is recorded
 *
 * The table is bounded by `keysMax` and KEPT_BYTES_MAX. Beyond that, the oldest keys are evicted
 * and their readers get an invalidation.
 */
import { joinKey, encodeKeyU32, keyFromBytes } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import { getOrCreate } from "../../base/maps.ts";
import type { Steps } from "../../base/steps.ts";
import type { KeyspaceNotificationKey } from "./pubsub.ts";

const KEPT_BYTES_MAX = 128 * 1024 * 1024;
/** The approximate memory overhead per tracked key and per reader. */
const ENTRY_BYTES = 120;
const READER_BYTES = 40;
/** Default of tracking-table-max-keys. */
const KEYS_MAX = 1_000_000;
/** If more keys than this change or must be evicted at once, all clients flush their caches instead. */
export const DROPPED_SINGLY_MAX = 10_000;
const STEP_KEYS = 256;

/** A client that caches keys. */
export interface CachingClient {
  /** A unique id from ClientCacheTracker.newId(). */
  readonly id: number;
  /** The client's own operation context, if it does not want invalidations for its own writes. */
  readonly ignored: object | undefined;
  /** Returns true if the client may learn the key's name. Recorded keys are not checked. */
  mayKnow(about: KeyspaceNotificationKey): boolean;
  /** Invalidates these keys in the client's cache, or all keys if `keys` is undefined. */
  forget(keys: readonly Key[] | undefined): void;
}

export interface ChangedKey extends KeyspaceNotificationKey {
  readonly namespaceId: number;
  /** The context of the operation that changed the key. */
  readonly by: object;
}

interface Recording {
  readonly tracker: CachingClient;
  readonly namespaceId: number;
}

/** Forwards changes to the trackers in other shards' processes. */
export interface RemoteCachingClients {
  readonly isOn: boolean;
  changed(change: ChangedKey): void;
  allChanged(): void;
  /** Called when the first local tracker is added or the last one is removed. */
  toggled(): void;
}

export class ClientCacheTracker {
  others: RemoteCachingClients | undefined;
  readonly #trackers = new Map<number, CachingClient>();
  /** The tracker ids for each namespace and key. Some ids may belong to removed trackers. */
  readonly #readers = new Map<Key, number | Set<number>>();
  /** The eviction cursor, which walks the keys in insertion order. */
  #oldest: Iterator<Key> = this.#readers.keys();
  #readersCount = 0;
  #keptBytes = 0;
  #keysMax = KEYS_MAX;
  #lastId = 0;
  readonly #prefixes = new Map<Key, Set<CachingClient>>();
  /** The large reads whose keys are not all recorded yet. */
  readonly #recording = new Set<Recording>();
  /** Changes waiting to be sent to the prefix trackers as one batch. */
  #changes: ChangedKey[] = [];
  /** The changes since the running code began. */
  #changeCount = 0;

  /** True if any client tracks keys. Check this before building a ChangedKey. */
  get isOn(): boolean {
    return this.#trackers.size > 0 || this.others?.isOn === true;
  }

  get trackerCount(): number {
    return this.#trackers.size;
  }

  get keyCount(): number {
    return this.#readers.size;
  }

  /** The total number of (key, reader) pairs. */
  get itemCount(): number {
    return this.#readersCount;
  }

  get prefixCount(): number {
    return this.#prefixes.size;
  }

  get keysMax(): number {
    return this.#keysMax;
  }

  /** Sets the maximum number of tracked keys. With 0, only the memory limit applies. */
  set keysMax(count: number) {
    this.#keysMax = count;
    this.#evict();
  }

  newId(): number {
    return ++this.#lastId;
  }

  /** Registers a tracker. Any `prefixes` are added to those that it already tracks. */
  add(tracker: CachingClient, prefixes: readonly Key[]): void {
    this.#trackers.set(tracker.id, tracker);
    if (this.#trackers.size === 1) this.others?.toggled();
    for (const prefix of prefixes) {
      getOrCreate(this.#prefixes, prefix, () => new Set()).add(tracker);
    }
  }

  /** Unregisters a tracker. The entries for its keys are cleaned up lazily. */
  remove(tracker: CachingClient): void {
    if (!this.#trackers.delete(tracker.id)) return;
    for (const each of this.#recording) if (each.tracker === tracker) this.#recording.delete(each);
    for (const [prefix, trackers] of this.#prefixes) {
      if (trackers.delete(tracker) && trackers.size === 0) this.#prefixes.delete(prefix);
    }
    if (this.#trackers.size > 0) return;
    this.#clear();
    this.others?.toggled();
  }

  /** Records that the tracker has read the keys, so that it is notified when they change. */
  remember({ id }: CachingClient, namespaceId: number, keys: readonly Key[]): void {
    const namespace = encodeKeyU32(namespaceId);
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
    this.#evict();
  }

  /**
   * Works like remember() for very many keys. Until the steps end, the tracker is notified of every
   * change in the namespace, because the key may be among those that are not recorded yet.
   */
  *rememberInSteps(
    tracker: CachingClient,
    namespaceId: number,
    keys: readonly Uint8Array[],
  ): Steps<void> {
    const recording = { tracker, namespaceId };
    this.#recording.add(recording);
    for (let at = 0; at < keys.length && this.#recording.has(recording); at += STEP_KEYS) {
      this.remember(tracker, namespaceId, keys.slice(at, at + STEP_KEYS).map(keyFromBytes));
      yield;
    }
    this.#recording.delete(recording);
  }

  /** Whether the tracker may have read the key since its last invalidation. */
  isReadBy({ id }: CachingClient, namespaceId: number, key: Key): boolean {
    for (const each of this.#recording)
      if (each.tracker.id === id && each.namespaceId === namespaceId) return true;
    const readers = this.#readers.get(joinKey(encodeKeyU32(namespaceId), key));
    return typeof readers === "object" ? readers.has(id) : readers === id;
  }

  /**
   * Returns whether the next change must be passed to changed(). Very many at once flush all caches
   * instead. Invalidating them in slices would let a client see a part of an atomic write.
   */
  admitChange(): boolean {
    if (this.#changeCount++ === 0) void Promise.resolve().then(this.#endChanges);
    return this.#changeCount <= DROPPED_SINGLY_MAX;
  }

  /** The flush follows all changes that were left out, so no read can come between them. */
  readonly #endChanges = (): void => {
    const count = this.#changeCount;
    this.#changeCount = 0;
    if (count <= DROPPED_SINGLY_MAX) return;
    this.#changes = [];
    this.others?.allChanged();
    this.allChanged();
  };

  /** Notifies local and remote trackers of a change that has become visible to readers. */
  changed(change: ChangedKey): void {
    this.others?.changed(change);
    this.notifyLocal(change);
  }

  /** Notifies only this process's trackers of a change. */
  notifyLocal(change: ChangedKey): void {
    const { namespaceId, key, by } = change;
    this.#invalidate(joinKey(encodeKeyU32(namespaceId), key), by);
    for (const { tracker, namespaceId: read } of this.#recording) {
      if (read === namespaceId && tracker.ignored !== by && tracker.mayKnow(change))
        tracker.forget([key]);
    }
    if (this.#prefixes.size === 0) return;
    if (this.#changes.push(change) === 1)
      void Promise.resolve().then(() => this.#notifyPrefixTrackers());
  }

  /** Makes every tracker flush its whole cache. */
  allChanged(): void {
    this.#clear();
    for (const tracker of this.#trackers.values()) tracker.forget(undefined);
  }

  /** Sends an invalidation to a key's readers and stops tracking the key. */
  #invalidate(row: Key, by: object | undefined): void {
    const readers = this.#readers.get(row);
    if (readers === undefined) return;
    const ids = typeof readers === "number" ? [readers] : [...readers];
    this.#readers.delete(row);
    this.#readersCount -= ids.length;
    this.#keptBytes -= ENTRY_BYTES + row.length + READER_BYTES * ids.length;
    const keys = [row.slice(encodeKeyU32(0).length)];
    for (const id of ids) {
      const tracker = this.#trackers.get(id);
      if (tracker !== undefined && (by === undefined || tracker.ignored !== by)) {
        tracker.forget(keys);
      }
    }
  }

  #notifyPrefixTrackers(): void {
    const changes = this.#changes;
    this.#changes = [];
    for (const [prefix, trackers] of this.#prefixes) {
      const about = changes.filter(({ key }) => key.startsWith(prefix));
      if (about.length === 0) continue;
      // Most trackers get the same keys. Sharing the array lets it be encoded only once.
      const all = [...new Set(about.map(({ key }) => key))];
      for (const tracker of trackers) {
        const relevantChanges = about.filter((each) => {
          return tracker.ignored !== each.by && tracker.mayKnow(each);
        });
        if (relevantChanges.length === 0) continue;
        const isAll = relevantChanges.length === about.length;
        tracker.forget(isAll ? all : [...new Set(relevantChanges.map(({ key }) => key))]);
      }
    }
  }

  #evict(): void {
    const keysMax = this.#keysMax === 0 ? Number.POSITIVE_INFINITY : this.#keysMax;
    if (this.#readers.size - keysMax > DROPPED_SINGLY_MAX) {
      this.allChanged();
      return;
    }
    while (this.#readers.size > keysMax || this.#keptBytes > KEPT_BYTES_MAX) {
      const oldest = this.#oldest.next();
      if (oldest.done === true) this.#oldest = this.#readers.keys();
      else this.#invalidate(oldest.value, undefined);
    }
  }

  #clear(): void {
    this.#readers.clear();
    this.#oldest = this.#readers.keys();
    this.#readersCount = 0;
    this.#keptBytes = 0;
  }
}
