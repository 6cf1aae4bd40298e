/**
 * Caches the lookups that plan a query: tag keys, the series of a tag value, and shard groups.
 *
 * A query gets the cache together with its snapshot and keeps both. A change replaces the cache
 * instead of clearing it, so a query on an older snapshot neither sees newer entries nor adds stale
 * ones for other queries.
 */
import type { Steps } from "../../../base/steps.ts";
import { ShardGroupCache } from "../../../models/series/catalog/shard-groups.ts";
import type { SeriesIds } from "../../../models/series/index/series-ids.ts";
import type { SeriesIndex, TagKeyValue } from "../../../models/series/index/series-index.ts";
import type { Shard } from "../../../shard/shard.ts";
import type { ReadView } from "../../../store/base-tree.ts";

export const LOOKUP_CACHE_BYTES_MAX = 4 * 1024 * 1024;
/** Estimated overhead of an entry. */
const ENTRY_BYTES = 256;

export interface CachedSeriesLookups {
  readonly index: Pick<SeriesIndex, "tagKeys" | "seriesWithTag">;
  readonly groups: ShardGroupCache;
}

export class SeriesLookupCache {
  readonly #shard: Shard;
  readonly #index: SeriesIndex;
  #cached: CachedIndex;
  #version = -1;
  /**
   * The index cache may be used once this log record is durable. Earlier snapshots lack the latest
   * change of the index.
   */
  #validFrom = 0;
  #groups = new ShardGroupCache();
  #groupsRecord = -1;

  constructor(shard: Shard, index: SeriesIndex) {
    this.#shard = shard;
    this.#index = index;
    this.#cached = new CachedIndex(index);
  }

  /** Returns the lookups that are valid for a snapshot taken now. */
  current(): CachedSeriesLookups {
    const { durableIndex, lastIndex } = this.#shard;
    if (this.#version !== this.#index.version) {
      this.#version = this.#index.version;
      this.#validFrom = lastIndex;
      this.#cached = new CachedIndex(this.#index);
    }
    if (this.#groupsRecord !== durableIndex) {
      this.#groupsRecord = durableIndex;
      this.#groups = new ShardGroupCache();
    }
    const index = durableIndex >= this.#validFrom ? this.#cached : this.#index;
    return { index, groups: this.#groups };
  }
}

/**
 * Caches index lookups for views that contain the same series. Results are shared, and must not be
 * modified.
 */
class CachedIndex {
  readonly #index: SeriesIndex;
  readonly #tagKeys = new Map<number, string[]>();
  readonly #series = new Map<string, SeriesIds>();
  #bytes = 0;

  constructor(index: SeriesIndex) {
    this.#index = index;
  }

  tagKeys(view: ReadView, measurementId: number): string[] {
    const known = this.#tagKeys.get(measurementId);
    if (known !== undefined) return known;
    const keys = this.#index.tagKeys(view, measurementId);
    const bytes = keys.reduce((sum, key) => sum + ENTRY_BYTES + key.length * 2, 0);
    if (this.#reserve(bytes)) this.#tagKeys.set(measurementId, keys);
    return keys;
  }

  *seriesWithTag(view: ReadView, measurementId: number, tag: TagKeyValue): Steps<SeriesIds> {
    const name = `${measurementId} ${tag.key.length} ${tag.key}${tag.value}`;
    const known = this.#series.get(name);
    if (known !== undefined) return known;
    const ids = yield* this.#index.seriesWithTag(view, measurementId, tag);
    if (this.#reserve(name.length * 2 + ids.buffer.byteLength)) this.#series.set(name, ids);
    return ids;
  }

  /**
   * Accounts for a new entry, and clears the cache if it is full. Returns false if the entry is too
   * large to cache.
   */
  #reserve(bytes: number): boolean {
    const size = bytes + ENTRY_BYTES;
    if (size > LOOKUP_CACHE_BYTES_MAX) return false;
    if (this.#bytes + size > LOOKUP_CACHE_BYTES_MAX) {
      this.#tagKeys.clear();
      this.#series.clear();
      this.#bytes = 0;
    }
    this.#bytes += size;
    return true;
  }
}
