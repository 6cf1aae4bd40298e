/** The keys of one namespace or numbered database that has a maximum size, on one shard. */
import { CronosError } from "../../base/errors.ts";
import type { Key } from "../../base/key.ts";
import { finishSteps } from "../../base/steps.ts";
import { estimateKeyBytes } from "../../models/keys/generic.ts";
import { expiryFromHeader, keyNameFromHeader } from "../../models/keys/header.ts";
import { elementsPrefix, keyTypeInfoOfHeader } from "../../models/keys/key-types.ts";
import {
  countKeys,
  countKeysWithExpiry,
  notifyKeyChanged,
  removeKey,
} from "../../models/keys/keys.ts";
import type { KeyOperationContext } from "../../models/keys/keys.ts";
import { Keyspace } from "../../models/keys/rows.ts";
import type { Shard } from "../../shard/shard.ts";
import type { CacheSettings } from "../keys/namespaces-api.ts";
import type { SharedKeyspaceServices } from "../keys/shared-keyspace-services.ts";
import { EvictionSweep } from "./eviction-sweep.ts";
import type { SweptKey } from "./eviction-sweep.ts";
import type { KeyRecency } from "./key-recency.ts";
import { mayOverdraw, Overdraft } from "./overdraft.ts";
import type { Growth } from "./overdraft.ts";
import { RowStorageMeter } from "./row-bytes.ts";
import type { StorageUsageDelta } from "./row-changes.ts";

/** One eviction deletes little enough for the meter to count it exactly (row-changes.ts). */
const BATCH = { elements: 200, bytes: 256 * 1024 };
const SIZE_SAMPLES = 64;
/** After this many rounds without an eviction, the remaining keys are all locked. */
const EMPTY_ROUNDS_MAX = 6;
const LARGE_KEYS_MAX = 64;
/**
 * The size of an empty string with an empty name. A smaller cache has room for no key, so it is
 * full even when it is empty, like Redis with `maxmemory 1`.
 */
const KEY_BYTES_MIN = 13;
/** Writers wait once they have exceeded the size by this much. docs/guides/cache.md states it. */
const DEBT_MAX = { share: 1 / 32, leastBytes: 64 * 1024 };

export interface KeyCacheDependencies {
  readonly shard: Shard;
  readonly keys: SharedKeyspaceServices;
  readonly recency: () => KeyRecency;
  readonly keysPerEviction: () => number;
}

export interface CacheUsage {
  readonly bytes: number;
  readonly evictedKeys: number;
  /** Earlier releases do not report it. */
  readonly overdraftBytes?: number;
}

interface Victim extends SweptKey {
  readonly bytes: number;
}

export class KeyCache {
  readonly space: Keyspace;
  readonly rows: RowStorageMeter;
  /** The last reported usage of the other shards, by shard. */
  readonly elsewhere = new Map<number, CacheUsage>();
  readonly overdraft = new Overdraft();
  evictedKeys = 0;
  /** Whether eviction has failed, and has not succeeded since. */
  hasFailed = false;
  readonly #deps: KeyCacheDependencies;
  #settings: CacheSettings;
  #sweep: EvictionSweep;
  /** The header rows of recently written keys that may be larger than the whole cache. */
  readonly #large = new Set<Key>();
  /**
   * The part of the excess that writers have caused. They do not wait for all of the rest, which
   * can be very large after the size was lowered.
   */
  #debtBytes = 0;

  constructor(deps: KeyCacheDependencies, namespaceId: number, settings: CacheSettings) {
    this.#deps = deps;
    this.#settings = settings;
    this.space = new Keyspace(namespaceId);
    this.rows = new RowStorageMeter(deps.shard, this.space);
    this.#sweep = new EvictionSweep(this.space);
  }

  get settings(): CacheSettings {
    return this.#settings;
  }

  set settings(settings: CacheSettings) {
    if (settings.policy !== this.#settings.policy) this.#sweep = new EvictionSweep(this.space);
    this.#settings = settings;
  }

  /** The size of the keys on this shard. */
  get ownBytes(): number {
    const { rows } = this;
    // After FLUSHDB, a scan that was in progress would go on counting the deleted keys.
    if (rows.isDue && countKeys(this.#deps.shard.tip, this.space) === 0) rows.restart();
    rows.begin();
    return rows.bytes;
  }

  get usage(): CacheUsage {
    let { ownBytes: bytes, evictedKeys } = this;
    for (const other of this.elsewhere.values()) {
      bytes += other.bytes;
      evictedKeys += other.evictedKeys;
    }
    return { bytes, evictedKeys };
  }

  get isFull(): boolean {
    return this.usage.bytes > this.#settings.maxBytes;
  }

  get ownOverdraftBytes(): number {
    this.overdraft.note(0, this);
    return this.overdraft.bytes;
  }

  /**
   * The most that this shard may keep. No shard evicts below an equal share, because otherwise each
   * one would evict the whole excess before it heard from the others.
   */
  get ownBytesMax(): number {
    const { maxBytes } = this.#settings;
    let others = 0;
    let shards = 1;
    for (const { bytes } of this.elsewhere.values()) {
      others += bytes;
      if (bytes > 0) shards++;
    }
    return Math.max(maxBytes - others, maxBytes / shards);
  }

  get excessBytes(): number {
    return Math.max(0, this.rows.bytes - this.ownBytesMax);
  }

  /** Whether writers must wait for the eviction. */
  get isBehind(): boolean {
    const debtMax = Math.max(DEBT_MAX.leastBytes, this.ownBytesMax * DEBT_MAX.share);
    return Math.min(this.#debtBytes, this.excessBytes) > debtMax;
  }

  /** Must be called after `rows` has counted the change. */
  addDebt(bytes: number): void {
    this.#debtBytes = Math.max(0, Math.min(this.#debtBytes + bytes, this.excessBytes));
  }

  get mustEvict(): boolean {
    return this.ownBytes > this.ownBytesMax && this.#hasEvictableKeys;
  }

  /** Whether all keys that could be evicted are locked. Reading it starts a new count. */
  takeIsBlocked(): boolean {
    if (this.#sweep.emptyRounds < EMPTY_ROUNDS_MAX) return false;
    this.#sweep.emptyRounds = 0;
    return true;
  }

  /**
   * Throws if a write must not add data. As in Redis, the write that fills the cache succeeds.
   * `unreported` corrects the usage of the other shards.
   */
  checkRoom(growth: Growth, unreported: number): void {
    const { maxBytes: max, policy } = this.#settings;
    const usedBytes = this.usage.bytes + unreported;
    if (usedBytes <= max && max >= KEY_BYTES_MIN) return;
    // Other shards make room for an empty one, and the keys of unfinished writes can be evicted soon.
    const evictsAll = policy === "allkeys-lru";
    if (evictsAll && this.ownBytes <= this.ownBytesMax) return;
    if ((evictsAll || this.#hasEvictableKeys) && !this.hasFailed) return;
    let overdraftBytes = this.overdraft.bytes;
    for (const other of this.elsewhere.values()) overdraftBytes += other.overdraftBytes ?? 0;
    if (mayOverdraw(growth, { max, usedBytes, overdraftBytes })) return;
    const text = `Cache is full: at most ${max} bytes of keys, and policy ${policy} can evict none`;
    const reply = "command not allowed when used memory > 'maxmemory'.";
    throw new CronosError("LIMIT_EXCEEDED", text, { details: { limit: "maxmemory", max, reply } });
  }

  /** Remembers the key that grows most in a very large write, for evictSome(). */
  noteWrite({ bytes, rows }: StorageUsageDelta): void {
    if (bytes <= this.ownBytesMax / 2) return;
    let largest: (typeof rows)[number] | undefined;
    for (const row of rows)
      if (row[1] > (largest?.[1] ?? 0) && row[0].startsWith(this.space.headers)) largest = row;
    if (this.#large.size >= LARGE_KEYS_MAX) this.#large.clear();
    if (largest !== undefined) this.#large.add(largest[0]);
  }

  /**
   * Reads the next few keys, evicts the chosen ones, and returns their number. Throws what
   * Shard.run() throws.
   */
  evictSome(): number {
    const { shard, keys: watcher } = this.#deps;
    // At time 0 no key has expired, so each one is measured.
    const keys: KeyOperationContext = { space: this.space, now: 0, watcher };
    const oversized = this.#takeOversized(keys);
    if (oversized !== undefined) {
      this.#evict(keys, [oversized]);
      return 1;
    }
    const wanted = Math.min(BATCH.bytes, this.ownBytes - this.ownBytesMax);
    const victims: Victim[] = [];
    let freedBytes = 0;
    let elements = 0;
    this.#sweep.step(shard.tip, {
      keysPerEviction: this.#deps.keysPerEviction(),
      rank: (key) => this.#rankOf(key),
      choose: ({ key, row }) => {
        const bytes = this.#bytesOf(keys, key);
        victims.push({ key, row, bytes });
        freedBytes += bytes;
        const type = keyTypeInfoOfHeader(row);
        if (type.rowsBy !== undefined) elements += type.size(row);
        return freedBytes < wanted && elements < BATCH.elements;
      },
    });
    if (victims.length > 0) this.#evict(keys, victims);
    return victims.length;
  }

  /** A key that cannot fit goes first. In its turn, it would go only after all the others. */
  #takeOversized(keys: KeyOperationContext): Victim | undefined {
    for (const header of this.#large) {
      this.#large.delete(header);
      const row = this.#deps.shard.tip.get(header);
      if (row === undefined) continue;
      const key = keyNameFromHeader(header.slice(this.space.headers.length), row);
      const victim = { key, row, bytes: this.#bytesOf(keys, key) };
      if (victim.bytes > this.ownBytesMax && this.#rankOf(victim) !== undefined) return victim;
    }
    return undefined;
  }

  #bytesOf(keys: KeyOperationContext, key: Key): number {
    const sized = estimateKeyBytes(this.#deps.shard.tip, keys, { key, samples: SIZE_SAMPLES });
    return finishSteps(sized) ?? 0;
  }

  #evict(keys: KeyOperationContext, victims: readonly Victim[]): void {
    const before = this.rows.bytes;
    const last = victims.at(-1) as Victim;
    const lastRows = elementsPrefix(this.space, last.key, last.row);
    this.#deps.shard.run((tx) => {
      for (const victim of victims) {
        removeKey(tx, keys, victim);
        notifyKeyChanged(tx, keys, { event: "evicted", key: victim.key });
      }
      tx.useReserve();
    });
    this.evictedKeys += victims.length;
    this.#deps.keys.evicted(victims.length);
    this.#sweep.emptyRounds = 0;
    this.hasFailed = false;
    // The meter counts only the first rows of a large key, which can only be the last of the batch.
    // Until its next scan, other keys would be evicted for the rest.
    const uncounted = victims.reduce((sum, { bytes }) => sum + bytes, this.rows.bytes - before);
    if (lastRows !== undefined && this.rows.isDue && uncounted > 0)
      this.rows.estimate(lastRows, -uncounted);
    // Only half of it pays the debt, so that the rest of the excess shrinks under any load.
    this.addDebt((this.rows.bytes - before) / 2);
  }

  get #hasEvictableKeys(): boolean {
    const { policy } = this.#settings;
    if (policy === "noeviction") return false;
    const count = policy === "allkeys-lru" ? countKeys : countKeysWithExpiry;
    return count(this.#deps.shard.tip, this.space) > 0;
  }

  #rankOf({ key, row }: SweptKey): number | undefined {
    const { keys, recency } = this.#deps;
    const { policy } = this.#settings;
    const expiry = expiryFromHeader(row);
    if (expiry === 0 && policy !== "allkeys-lru") return undefined;
    // Evicting the key of a sliced write would make that write start again.
    const { slicedWriter } = keys;
    if (!slicedWriter.isIdle && slicedWriter.turns.whenFree([this.space.header(key)]))
      return undefined;
    return policy === "volatile-ttl" ? expiry : recency().lastUse(this.space.namespaceId, key);
  }
}
