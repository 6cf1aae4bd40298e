/**
 * Enforces the cardinality limits in a draft, as if the draft were one long operation on the tip. Its
 * refusals are those of the shard's limiter only as long as nobody changes the index.
 */
import type { ReadView } from "../../../store/base-tree.ts";
import type { Catalog } from "../catalog/catalog.ts";
import { CardinalityLimiter } from "../index/cardinality-limiter.ts";
import type { LimitScope } from "../index/cardinality-limiter.ts";
import type { SeriesToCreate } from "../index/new-series.ts";
import type { SeriesIndex } from "../index/series-index.ts";

export class DraftLimiter extends CardinalityLimiter {
  readonly #tip: ReadView;

  constructor(
    { catalog, index, tip }: { catalog: Catalog; index: SeriesIndex; tip: ReadView },
    shared: CardinalityLimiter,
  ) {
    super({ catalog, index, max: shared.maxima });
    this.quota = shared.quota;
    this.#tip = tip;
  }

  override refusal(scope: LimitScope, series: SeriesToCreate): string | undefined {
    return super.refusal({ ...scope, view: this.#tip }, series);
  }

  /** The draft's values never reach the index, so they must stay in memory. */
  override endSlice(): void {}

  /** The counts include the draft's series, so they cannot be read again. */
  override clear(): void {}
}
