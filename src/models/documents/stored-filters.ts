/**
 * The filters of a bucket's definition that may take long for one document: its validator, and the
 * slow filters of its partial indexes. The operation that writes a document cannot pause, so writers
 * that can pause call prepare() before it.
 */
import type { Clock } from "../../ports/clock.ts";
import { compiledRulesOfBucket } from "./bucket-rules.ts";
import type { Bucket } from "./bucket.ts";
import { parseCappedLimits } from "./capped.ts";
import type { PartialFilter } from "./partial-filter.ts";
import type { DocumentValidator } from "./validator.ts";

/** If the filters change more often than this during a write, its operation evaluates them itself. */
export const FILTER_CHANGES_MAX = 3;

export class StoredFilters {
  /** The catalog finds a replaced definition again only as long as something refers to it. */
  readonly bucket: Bucket;
  readonly #validator: DocumentValidator | undefined;
  readonly #partial: readonly PartialFilter[];

  /** Returns the filters for a write at the clock's time, or undefined if there are none. */
  static of(
    bucket: Bucket | undefined,
    clock: Pick<Clock, "now">,
    skipsValidator = false,
  ): StoredFilters | undefined {
    if (bucket === undefined) return undefined;
    const { validator, slowFilters } = compiledRulesOfBucket(bucket);
    const applied = skipsValidator ? undefined : validator?.at(clock);
    if (applied === undefined && slowFilters.length === 0) return undefined;
    return new StoredFilters(bucket, applied, slowFilters);
  }

  private constructor(
    bucket: Bucket,
    validator: DocumentValidator | undefined,
    partial: readonly PartialFilter[],
  ) {
    this.bucket = bucket;
    this.#validator = validator;
    this.#partial = partial;
  }

  /** Whether they are compiled by the documents that they check, so that even one can take long. */
  get isLarge(): boolean {
    return this.#validator?.isLarge === true || this.#partial.length > 0;
  }

  /** The part that fails at a work limit where it cannot pause. See DocumentValidator.pausingPart. */
  get pausingPart(): DocumentValidator | undefined {
    return this.#validator?.pausingPart;
  }

  /** Whether the results of `earlier.prepare()` also serve these filters. */
  arePreparedBy(earlier: StoredFilters | undefined): boolean {
    if (earlier === undefined) return false;
    if (this.#validator?.sharesResultsWith(earlier.#validator) === false) return false;
    return this.#partial.every((filter) => earlier.#partial.includes(filter));
  }

  /**
   * Evaluates the filters for these Buffer objects. Without `after`, the write is a deletion. It can
   * be interrupted (see mql/pauses.ts).
   */
  prepare(after: Buffer | undefined, before?: Buffer): void {
    if (after !== undefined) this.#validator?.prepare(after, before);
    for (const filter of this.#partial) {
      // Which documents an insert evicts is known only in its operation.
      if (before === undefined && parseCappedLimits(this.bucket.settings)) filter.compileAll();
      if (after !== undefined) filter.prepare(after);
      if (before !== undefined) filter.prepare(before);
    }
  }
}
