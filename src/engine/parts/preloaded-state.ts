/**
 * The large state of time series and documents, which is read in steps before the engine is built.
 * Each part is handed out once, so that this object does not keep it in memory.
 */
import { must } from "../../base/assert.ts";
import { forEachInSteps } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import type { Bucket } from "../../models/documents/bucket.ts";
import { BucketCatalog } from "../../models/documents/catalog.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { needsStartupWork } from "../documents/needs-startup-work.ts";
import { preloadSeries } from "../series/state/series-models.ts";
import type { PreloadedSeries } from "../series/state/series-models.ts";

export class PreloadedState {
  #series: PreloadedSeries | undefined;
  #buckets: readonly Bucket[] | undefined;

  /** The rows that it reads must not change until the engine is built. */
  static *read(snapshot: ReadView): Steps<PreloadedState> {
    const state = new PreloadedState();
    state.#series = yield* preloadSeries(snapshot);
    const buckets: Bucket[] = [];
    yield* forEachInSteps(new BucketCatalog().list(snapshot), (bucket) => {
      if (needsStartupWork(bucket)) buckets.push(bucket);
      return 0;
    });
    state.#buckets = buckets;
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
}
