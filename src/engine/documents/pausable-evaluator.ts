/**
 * Evaluates a write's filter and update for one document. An operation cannot yield to the event
 * loop, so slow expressions are evaluated between operations, and the result is used if the
 * document has not changed meanwhile.
 */
import { FILTER_CHANGES_MAX } from "../../models/documents/stored-filters.ts";
import type { StoredFilters } from "../../models/documents/stored-filters.ts";
import type { Filter } from "../../mql/filter/filter.ts";
import {
  tryWithoutYielding,
  UNYIELDING_WORK_UNITS_MAX,
  computeInSlices,
  workBudgetExceeded,
  withYieldingEnabled,
} from "../../mql/pauses.ts";
import type { ChangedDocument, CompiledUpdate } from "../../mql/update/update.ts";
import type { DocumentQueryExecutor } from "./document-query-executor.ts";
import { CONTENDED_SYNC_WORK_UNITS_MAX, runInTimeSlices } from "./slow-values.ts";
import type { TimeSlicingDependencies } from "./slow-values.ts";

/**
 * After a document has changed during this many slow evaluations, the next one may block longer, up
 * to `CONTENDED_SYNC_WORK_UNITS_MAX`.
 */
const UNCONTENDED_TRIES = 3;
/** The `cpuWorkMeter` units that the expressions of one operation may use. */
export const OPERATION_WORK_UNITS_MAX = 4 * UNYIELDING_WORK_UNITS_MAX;

/** A document that matches the write's filter. */
export interface MatchedDocument {
  readonly document: Buffer;
  /**
   * The result of the update, if it was already computed. `changed` is undefined if the update has
   * no effect.
   */
  readonly applied?: { readonly changed: ChangedDocument | undefined };
}

export interface CompiledUpdateOrDelete {
  readonly selection: DocumentQueryExecutor;
  /** Checks that a selected document still matches, without drawing random numbers again. */
  readonly recheck: Filter;
  /** The update to apply. If omitted, the documents are deleted. */
  readonly update?: CompiledUpdate | undefined;
  /** Whether the update can make a small document large. */
  readonly hasLargeValues?: boolean | undefined;
  readonly filters?: StoredFilters | undefined;
}

export interface UpdateAndFilters extends Pick<CompiledUpdateOrDelete, "update"> {
  readonly filters?: Pick<StoredFilters, "prepare"> | undefined;
}

/**
 * Computes and validates the update of a matching document. An update without expressions or
 * stored filters is deferred until the write: it is fast, or large-write-preparer.ts has computed it.
 */
export function precomputeUpdate(
  { update, filters }: UpdateAndFilters,
  document: Buffer,
): MatchedDocument {
  if (update === undefined) filters?.prepare(undefined, document);
  if (update === undefined || (!update.hasExpressions && !filters)) return { document };
  const changed = update.apply(document);
  if (changed !== undefined) filters?.prepare(changed.document, document);
  return { document, applied: { changed } };
}

type Evaluate<T> = (document: Buffer) => T;

interface Evaluation {
  readonly document: Buffer;
  readonly filters: StoredFilters | undefined;
}

export class PausableEvaluator<T> {
  readonly #deps: TimeSlicingDependencies;
  readonly #deadline: number;
  #slow: (Evaluation & { readonly judge: Evaluate<T> }) | undefined;
  #known: (Evaluation & { readonly verdict: T }) | undefined;
  #tries = 0;

  constructor(deps: TimeSlicingDependencies, deadline = Number.POSITIVE_INFINITY) {
    this.#deps = deps;
    this.#deadline = deadline;
  }

  /** Whether a slow evaluation is waiting for finish(). */
  get isWaiting(): boolean {
    return this.#slow !== undefined;
  }

  /**
   * Evaluates a document. If the result is `workBudgetExceeded`, the caller must await finish() and
   * call again. `filters` are the stored filters that `judge` prepares.
   */
  evaluate(
    document: Buffer,
    judge: Evaluate<T>,
    filters?: StoredFilters,
  ): T | typeof workBudgetExceeded {
    const known = this.#known;
    const isOutdated =
      this.#tries <= FILTER_CHANGES_MAX && filters?.arePreparedBy(known?.filters) === false;
    if (known?.document.equals(document) === true && !isOutdated) {
      this.#tries = 0;
      return known.verdict;
    }
    const workMax =
      this.#tries < UNCONTENDED_TRIES ? UNYIELDING_WORK_UNITS_MAX : CONTENDED_SYNC_WORK_UNITS_MAX;
    const verdict = withYieldingEnabled(this.#deps.memory, () =>
      tryWithoutYielding(judge, document, workMax),
    );
    if (verdict === workBudgetExceeded) this.#slow = { document, judge, filters };
    else this.#tries = 0;
    return verdict;
  }

  /**
   * Completes the waiting evaluation, if any, and yields to the event loop between time slices.
   * `check` can throw to abort it.
   */
  async finish(check: () => void): Promise<void> {
    if (this.#slow === undefined) return;
    const { document, judge, filters } = this.#slow;
    this.#slow = undefined;
    this.#tries++;
    const limits = { check, deadline: this.#deadline };
    const verdict = await runInTimeSlices(computeInSlices(judge, document), this.#deps, limits);
    this.#known = { document, verdict, filters };
  }
}
