/**
 * The large state of time series, documents, users and limits, which is read in steps before the engine
 * is built. Each part is handed out once, so that this object does not keep it in memory.
 */
import { must } from "../../base/assert.ts";
import { forEachInSteps } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import type { Bucket } from "../../models/documents/bucket.ts";
import { BucketCatalog } from "../../models/documents/catalog.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { preloadUsers } from "../auth/user-store.ts";
import type { PreloadedUsers } from "../auth/user-store.ts";
import { needsStartupWork } from "../documents/needs-startup-work.ts";
import { preloadCaches } from "../limits/key-caches.ts";
import { preloadLimits } from "../limits/limit-subject-store.ts";
import type { PreloadedLimitsAndCaches } from "../limits/limits.ts";
import { preloadSeries } from "../series/state/series-models.ts";
import type { PreloadedSeries } from "../series/state/series-models.ts";

/** Decoding an index costs about as much as reading this many bytes of rows. */
const INDEX_BYTES = 256;

export class PreloadedState {
  #series: PreloadedSeries | undefined;
  #buckets: readonly Bucket[] | undefined;
  #users: PreloadedUsers | undefined;
  #limits: PreloadedLimitsAndCaches | undefined;

  /** The rows that it reads must not change until the engine is built. */
  static *read(snapshot: ReadView): Steps<PreloadedState> {
    const state = new PreloadedState();
    state.#series = yield* preloadSeries(snapshot);
    const buckets: Bucket[] = [];
    yield* forEachInSteps(new BucketCatalog().list(snapshot), (bucket) => {
      if (needsStartupWork(bucket)) buckets.push(bucket);
      return bucket.indexes.length * INDEX_BYTES;
    });
    state.#buckets = buckets;
    state.#users = yield* preloadUsers(snapshot);
    const limits = yield* preloadLimits(snapshot);
    state.#limits = { limits, caches: yield* preloadCaches(snapshot) };
    return state;
  }

  takeSeries(): PreloadedSeries {
    const series = must(this.#series);
    this.#series = undefined;
    return series;
  }

  takeBuckets(): readonly Bucket[] {
    const buckets = must(this.#buckets);
    this.#buckets = undefined;
    return buckets;
  }

  takeUsers(): PreloadedUsers {
    const users = must(this.#users);
    this.#users = undefined;
    return users;
  }

  takeLimits(): PreloadedLimitsAndCaches {
    const limits = must(this.#limits);
    this.#limits = undefined;
    return limits;
  }
}
