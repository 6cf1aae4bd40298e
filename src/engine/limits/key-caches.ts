/**
 * Stores which namespaces and numbered databases are caches, and evicts their keys in the
 * background. quotas.ts measures the caches, and reports each write to them.
 *
 *   row key                              value
 *   "Lcaches:" + namespace id, decimal   JSON of CacheSettings
 *
 * Unlike a limit, the setting belongs to the id, so that it cannot evict the keys of another
 * namespace that gets the same name.
 */
import type { ClusterCapabilities } from "../../base/capabilities.ts";
import { CronosError, toCronosError } from "../../base/errors.ts";
import { keyAfterPrefix } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import { mapInSteps } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import type { Clock, Timer } from "../../ports/clock.ts";
import { UpkeepBacklog } from "../../ports/upkeep-backlog.ts";
import { RowsLockedError } from "../../shard/cross-shard-hooks.ts";
import type { Shard } from "../../shard/shard.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { ReadView } from "../../store/base-tree.ts";
import type { WarningThrottle } from "../common/warning-throttle.ts";
import type { CacheSettings, CacheStatus } from "../keys/namespaces-api.ts";
import type { NamespaceCaches, NamespacesService } from "../keys/namespaces-service.ts";
import type { SharedKeyspaceServices } from "../keys/shared-keyspace-services.ts";
import { CacheWriterQueue } from "./cache-writer-queue.ts";
import { ChangedEntries } from "./changed-entries.ts";
import { DEFAULT_KEYS_PER_EVICTION } from "./eviction-sweep.ts";
import { KeyCache } from "./key-cache.ts";
import type { KeyCacheDependencies } from "./key-cache.ts";
import { KeyRecency } from "./key-recency.ts";
import { limitsPrefix } from "./limit-subject-store.ts";

const prefix: Key = `${limitsPrefix}caches:`;
export const CACHES_MAX = 10_000;
const noCache: CacheSettings = { maxBytes: 0, policy: "noeviction" };
const RETRY_MS = 100;

export interface KeyCachesDependencies {
  readonly shard: Shard;
  readonly clock: Clock;
  readonly keys: SharedKeyspaceServices;
  readonly namespaces: NamespacesService;
  readonly warnings: WarningThrottle;
  readonly capabilities?: ClusterCapabilities | undefined;
}

/** A parsed row. Its text is undefined if the row does not exist. */
interface CacheRow {
  readonly id: number;
  readonly text: string | undefined;
  readonly settings: CacheSettings;
}

export type PreloadedCaches = readonly CacheRow[];

export class KeyCaches implements NamespaceCaches {
  /** The caches that have a size, by namespace id. */
  readonly active = new Map<number, KeyCache>();
  readonly changed = new ChangedEntries(this.active);
  /** Redis' `maxmemory-samples`. It applies to all caches, and is not stored. */
  keysPerEviction = DEFAULT_KEYS_PER_EVICTION;
  readonly writers: CacheWriterQueue;
  readonly #deps: KeyCachesDependencies;
  readonly #cacheDeps: KeyCacheDependencies;
  readonly #onChange: () => void;
  /** Only rotates the caches. Writers wait in `writers`, for their own cache. */
  readonly #backlog: UpkeepBacklog;
  /** The stored text of each setting. A policy can be set without a size. */
  readonly #stored = new Map<number, string>();
  #recency: KeyRecency | undefined;
  /** The caches that must evict and whose task has not begun, and those whose task has not ended. */
  readonly #waiting = new Set<KeyCache>();
  readonly #evicting = new Set<KeyCache>();
  #retry: Timer | undefined;
  #isDraining = false;
  #isRunning = false;

  constructor(deps: KeyCachesDependencies, onChange: () => void, preloaded?: PreloadedCaches) {
    this.#deps = deps;
    this.#cacheDeps = {
      shard: deps.shard,
      keys: deps.keys,
      recency: () => (this.#recency ??= new KeyRecency()),
      keysPerEviction: () => this.keysPerEviction,
    };
    this.#onChange = onChange;
    this.#backlog = new UpkeepBacklog(deps.clock, "eviction of keys");
    this.writers = deps.shard.cacheWriters = new CacheWriterQueue({
      shard: deps.shard,
      clock: deps.clock,
      hasCaches: () => this.#isRunning && this.active.size > 0,
      cacheOf: (namespace) => this.#cacheOf(namespace),
      evicting: this.#evicting,
    });
    if (preloaded === undefined) this.#load(deps.shard.tip);
    else for (const row of preloaded) this.#apply(row);
    deps.shard.attach({ rebuild: (view) => this.reload(view) });
  }

  /** Only the leader measures and evicts. */
  start(): void {
    this.#isRunning = true;
    this.#watchUse();
  }

  close(): void {
    this.#isRunning = false;
    this.#retry?.cancel();
    // An eviction may be waiting for the end of a pause.
    this.#evicting.clear();
    this.writers.resume();
  }

  reload(view: ReadView): void {
    if (!this.#load(view)) return;
    this.#watchUse();
    this.#onChange();
    this.checkAll();
  }

  /** Works like reload(), if only the rows at `keys` can have changed. */
  reloadRows(view: ReadView, keys: readonly Key[]): void {
    const changed = keys.filter(
      (key) => key.startsWith(prefix) && this.#loadRow(key, view.get(key)),
    );
    if (changed.length === 0) return;
    this.#watchUse();
    this.#onChange();
    for (const key of changed) {
      const cache = this.active.get(namespaceIdIn(key));
      if (cache !== undefined) this.grown(cache, 0);
    }
  }

  statusOf(namespaceId: number): CacheStatus {
    const usage = this.#isRunning ? this.active.get(namespaceId)?.usage : undefined;
    const counts = { usedBytes: usage?.bytes ?? 0, evictedKeys: usage?.evictedKeys ?? 0 };
    return { ...parseSettings(this.#stored.get(namespaceId)), ...counts };
  }

  set(tx: Transaction, namespaceId: number, changes: Partial<CacheSettings>): void {
    const key = prefix + namespaceId;
    const row = tx.get(key);
    const before = parseSettings(row && Buffer.from(row).toString());
    const { maxBytes = before.maxBytes, policy = before.policy } = changes;
    if (maxBytes === before.maxBytes && policy === before.policy) return;
    if (maxBytes > 0) this.#checkNodes();
    if (row === undefined && this.#stored.size >= CACHES_MAX)
      throw new CronosError("TOO_LARGE", `At most ${CACHES_MAX} namespaces can be caches`);
    if (maxBytes === 0 && policy === noCache.policy) tx.delete(key);
    else tx.put(key, Buffer.from(JSON.stringify({ maxBytes, policy })));
    // Setting a size is a way to free a full disk.
    tx.useReserve();
    tx.onApplied(() => this.reloadRows(this.#deps.shard.tip, [key]));
  }

  /** Deletes the setting of a namespace that is being purged. */
  purge(tx: Transaction, namespaceId: number): void {
    if (this.#stored.has(namespaceId)) this.set(tx, namespaceId, noCache);
  }

  /** Called for each write that makes a cache larger, before it is applied. */
  grown(cache: KeyCache, bytes: number): void {
    cache.addDebt(bytes);
    if (cache.excessBytes > 0 && cache.settings.policy !== "noeviction") this.#wake(cache);
  }

  /** Starts evicting wherever a measurement, a setting or another shard has made it necessary. */
  checkAll(): void {
    for (const cache of this.active.values()) this.grown(cache, 0);
  }

  /** Forgets all sizes after keys have moved between shards, so that no key counts twice. */
  recount(): void {
    for (const { rows, elsewhere } of this.active.values()) {
      rows.restart();
      for (const [shard, usage] of elsewhere) elsewhere.set(shard, { ...usage, bytes: 0 });
    }
  }

  #cacheOf(namespace: string): KeyCache | undefined {
    if (this.active.size === 0) return undefined;
    const found = this.#deps.namespaces.findNewest(namespace);
    return found && this.active.get(found.id);
  }

  #checkNodes(): void {
    const node = this.#deps.capabilities?.nodeWithout("keyCaches");
    if (node === undefined) return;
    const cause = `node ${node} runs an earlier release. Try again when all nodes are upgraded`;
    const details = { olderNode: node };
    throw new CronosError("OVERLOADED", `Cannot set the size of a cache yet: ${cause}`, {
      details,
    });
  }

  /** Returns whether anything has changed. A follower calls this frequently. */
  #load(view: ReadView): boolean {
    const removed = new Set(Array.from(this.#stored.keys(), (id) => prefix + id));
    let hasChanged = false;
    for (const [key, row] of view.range(prefix, keyAfterPrefix(prefix))) {
      removed.delete(key);
      if (this.#loadRow(key, row)) hasChanged = true;
    }
    for (const key of removed) this.#loadRow(key, undefined);
    return hasChanged || removed.size > 0;
  }

  /** Returns whether the setting has changed. */
  #loadRow(key: Key, row: Uint8Array | undefined): boolean {
    const id = namespaceIdIn(key);
    const text = row && Buffer.from(row).toString();
    if (text === this.#stored.get(id)) return false;
    this.#apply({ id, text, settings: parseSettings(text) });
    return true;
  }

  #apply({ id, text, settings }: CacheRow): void {
    if (text === undefined) this.#stored.delete(id);
    else this.#stored.set(id, text);
    const cache = this.active.get(id);
    if (settings.maxBytes === 0) this.active.delete(id);
    else if (cache === undefined) this.active.set(id, new KeyCache(this.#cacheDeps, id, settings));
    else cache.settings = settings;
    if (this.active.has(id)) this.changed.add(id);
    else this.changed.delete(id);
  }

  #watchUse(): void {
    if (this.active.size === 0) this.#recency = undefined;
    this.#deps.keys.used = this.#isRunning && this.active.size > 0 ? this.#used : undefined;
  }

  readonly #used = (namespaceId: number, key: Key): void => {
    if (this.active.has(namespaceId)) (this.#recency ??= new KeyRecency()).use(namespaceId, key);
  };

  #wake(cache: KeyCache): void {
    if (!this.#isRunning || this.#evicting.has(cache)) return;
    this.#evicting.add(cache);
    this.#waiting.add(cache);
    if (this.#isDraining) return;
    this.#isDraining = true;
    // This is early enough for the eviction to join the log record of the write.
    this.#deps.clock.afterPromises(() => void this.#drain());
  }

  async #drain(): Promise<void> {
    while (this.#waiting.size > 0) {
      await this.#backlog.drain(() => {
        const [cache] = this.#waiting;
        return cache && this.#waiting.delete(cache) ? this.#evict(cache) : undefined;
      });
    }
    this.#isDraining = false;
  }

  async *#evict(cache: KeyCache): AsyncGenerator<number, void> {
    const { shard, keys, warnings } = this.#deps;
    const isActive = () => this.#isRunning && this.active.get(cache.space.namespaceId) === cache;
    try {
      while (isActive() && cache.mustEvict) {
        const wait = keys.pause ?? shard.backpressure();
        if (wait !== undefined) await wait;
        if (!isActive() || !cache.mustEvict) return;
        if (cache.takeIsBlocked()) return this.#retryLater();
        const evicted = evictUnlessLocked(cache);
        this.writers.resume();
        yield evicted;
      }
    } catch (error) {
      const { kind, message } = toCronosError(error);
      cache.hasFailed = kind !== "retry" && kind !== "closed";
      if (cache.hasFailed) warnings.warn("eviction", `Keys could not be evicted: ${message}`);
      this.#retryLater();
    } finally {
      this.#evicting.delete(cache);
      this.writers.resume();
    }
  }

  #retryLater(): void {
    if (!this.#isRunning) return;
    this.#retry ??= this.#deps.clock.after(RETRY_MS, () => {
      this.#retry = undefined;
      this.checkAll();
    });
  }
}

export function preloadCaches(view: ReadView): Steps<PreloadedCaches> {
  return mapInSteps(view.range(prefix, keyAfterPrefix(prefix)), ([key, row]) => {
    const text = Buffer.from(row).toString();
    return { id: namespaceIdIn(key), text, settings: parseSettings(text) };
  });
}

/** Returns the number of evicted keys. Locked keys are left for the next round. */
function evictUnlessLocked(cache: KeyCache): number {
  try {
    return cache.evictSome();
  } catch (error) {
    if (error instanceof RowsLockedError) return 0;
    throw error;
  }
}

function namespaceIdIn(key: Key): number {
  return Number(key.slice(prefix.length));
}

function parseSettings(text: string | undefined): CacheSettings {
  return text === undefined ? noCache : (JSON.parse(text) as CacheSettings);
}
