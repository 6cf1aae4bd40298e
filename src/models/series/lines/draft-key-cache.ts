/**
 * The key cache of a draft's ingester. Existing series are in the shard's cache, so a draft finds
 * them as fast as any write. Only the series that the draft creates are private.
 */
import { PROVISIONAL_ID_BASE } from "./ingest-models.ts";
import { SeriesKeyCache } from "./key-cache.ts";
import type { CachedSeriesEntry, HashedSeriesKey, SeriesKeys } from "./key-cache.ts";

/** Both return undefined if the other side lacks the measurement, or has another version of it. */
export interface MeasurementMapping<M> {
  toDraft(shared: M): M | undefined;
  toShared(drafted: M): M | undefined;
}

export class DraftKeyCache<M> implements SeriesKeys<M> {
  seriesId = 0;
  readonly #shared: SeriesKeys<M>;
  readonly #mapping: MeasurementMapping<M>;
  readonly #own = new SeriesKeyCache<M>();
  /** The shard's ingester replaces its objects after any change that would outdate an entry. */
  readonly #drafted = new Map<M, M>();

  constructor(shared: SeriesKeys<M>, mapping: MeasurementMapping<M>) {
    this.#shared = shared;
    this.#mapping = mapping;
  }

  find(key: HashedSeriesKey): M | undefined {
    const shared = this.#shared.find(key);
    if (shared !== undefined) {
      this.seriesId = this.#shared.seriesId;
      return this.#drafted.get(shared) ?? this.#toDraft(shared);
    }
    const own = this.#own.find(key);
    this.seriesId = this.#own.seriesId;
    return own;
  }

  add(key: HashedSeriesKey, entry: CachedSeriesEntry<M>): void {
    const { seriesId } = entry;
    if (seriesId > PROVISIONAL_ID_BASE) return this.#own.add(key, entry);
    const measurement = this.#mapping.toShared(entry.measurement);
    if (measurement !== undefined) this.#shared.add(key, { measurement, seriesId });
  }

  clear(): void {
    this.#own.clear();
    this.#drafted.clear();
  }

  #toDraft(shared: M): M | undefined {
    const drafted = this.#mapping.toDraft(shared);
    if (drafted !== undefined) this.#drafted.set(shared, drafted);
    return drafted;
  }
}
