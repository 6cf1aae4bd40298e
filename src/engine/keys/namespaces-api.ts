/** The tree of namespaces, for users of the library. */

/**
 * What a full cache does. "allkeys-lru" evicts the least recently used keys. "volatile-lru" evicts
 * only keys with an expiry, and "volatile-ttl" those that expire first. "noeviction" rejects writes
 * that add data.
 */
export type CachePolicy = "noeviction" | "allkeys-lru" | "volatile-lru" | "volatile-ttl";

/** The settings that make the keys of a namespace a cache. */
export interface CacheSettings {
  /** The maximum size of the keys and their values, in bytes. The default is 0: no limit. */
  readonly maxBytes: number;
  /** The default is "noeviction". */
  readonly policy: CachePolicy;
}

/** The settings of a cache and its usage, which is measured only while `maxBytes` is set. */
export interface CacheStatus extends CacheSettings {
  readonly usedBytes: number;
  /** The number of keys evicted since `maxBytes` was set or the database was opened. */
  readonly evictedKeys: number;
}

/** The tree of namespaces. Paths are names joined by dots: "shop.orders". */
export interface NamespacesApi {
  /** Creates a namespace and any missing parents. Rejects with ALREADY_EXISTS if it exists. */
  create(path: string): Promise<void>;
  /** Returns whether the namespace exists. */
  exists(path: string): Promise<boolean>;
  /** Lists the names of the children of a namespace, or of the top-level namespaces. */
  list(path?: string): Promise<string[]>;
  /** Moves a namespace, with its data and descendants, to another path. */
  move(from: string, to: string): Promise<void>;
  /** Disables a namespace and its descendants. Their data is kept until purge(). */
  remove(path: string): Promise<void>;
  /** Permanently deletes a removed namespace with its data and descendants. */
  purge(path: string): Promise<void>;
  /**
   * Makes the keys of a namespace a cache, which deletes keys to stay within a size. Its other data
   * and its descendants are not affected. An omitted setting keeps its value.
   */
  setCache(path: string, settings: Partial<CacheSettings>): Promise<void>;
  /** Returns the cache settings of a namespace, and its usage. */
  getCache(path: string): Promise<CacheStatus>;
}
