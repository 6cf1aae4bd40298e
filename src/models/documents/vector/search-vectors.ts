/**
 * Finds the documents whose vectors are most similar to a query vector. The search is exact, and
 * holds only ids and scores until the results are known. A filter is applied in one of two ways:
 *
 *   post-filtering   compares all vectors and tests the documents of the best ones. It reads few
 *                    documents if many match, but the best vectors may include too few matches
 *   pre-filtering    compares only the vectors of the candidates that the planner finds
 *
 * If an index serves the filter, pre-filtering starts, and pauses once it has cost about as much as
 * post-filtering would. If post-filtering then finds too few results, pre-filtering runs to its
 * end.
 *
 * With `candidatesMax`, that many vectors are post-filtered, so there may be fewer results.
 */
import { Heap } from "../../../base/heap.ts";
import type { Key } from "../../../base/key.ts";
import { countCpuWorkForBytes } from "../../../base/work-meter.ts";
import type { Filter } from "../../../mql/filter/filter.ts";
import type { PausableIterable, Pausable } from "../../../mql/steps.ts";
import { decodeFloat32s } from "../../../mql/vector-value.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { rangeWithStops } from "../../../store/tombstone-limited-scan.ts";
import { readDocumentByIdKey, documentIdKey } from "../bucket-writer.ts";
import { readBucketTotals } from "../bucket-totals.ts";
import { executeReadPlan, fetchIfMatching, candidateIdKeys } from "../plan/scan.ts";
import type { ReadPlan, ScanContext } from "../plan/scan.ts";
import type { CandidateSource } from "../plan/source.ts";
import { ROW_PREFIX_BYTES, rowRangeOfPrefix, vectorRowPrefix } from "../rows.ts";
import { scoreFunctions } from "./distance.ts";
import type { VectorBlock } from "./in-memory-vectors.ts";
import { extractVector } from "./vector-index.ts";
import type { VectorIndexDefinition } from "./vector-index.ts";

/** The number of vectors that are compared before yielding to other work. */
const STEP_VECTORS = 256;
/** Estimated costs, relative to one comparison of in-memory vectors. */
const costs = { scannedRow: 4, row: 10, document: 50 } as const;
/** Post-filtering tests this many documents per requested result, plus CANDIDATES_MIN. */
const CANDIDATES_PER_RESULT = 10;
const CANDIDATES_MIN = 500;

export interface VectorMatch {
  readonly score: number;
  readonly document: Buffer;
}

export interface VectorSearchParameters {
  readonly bucketId: number;
  readonly indexId: number;
  readonly definition: VectorIndexDefinition;
  /** Whether the index rows are complete. During a build, vectors are read from the documents. */
  readonly hasRows: boolean;
  /** The query vector, as returned by normalizeVectorForMetric(). */
  readonly vector: Float32Array;
  readonly count: number;
  /** The minimum score of a result. */
  readonly scoreMin: number;
  readonly filter?: Filter | undefined;
  /** The plan that finds the documents matching the filter. */
  readonly plan: ReadPlan;
  readonly counts: { keys: number; documents: number };
  readonly candidatesMax?: number | undefined;
  /** The in-memory copy of the view's vectors, if available. */
  readonly blocks?: readonly VectorBlock[] | undefined;
}

type Take = (score: number, idKey: Key) => void;
type Results = readonly Scored<Key>[];

/** Yields the most similar documents, best first. */
export function* searchVectors(
  view: ReadView,
  search: VectorSearchParameters,
): PausableIterable<VectorMatch> {
  if (search.count === 0) return;
  for (const { score, item } of yield* bestIds(view, search)) {
    const document = readDocumentByIdKey(view, search.bucketId, item);
    countCpuWorkForBytes(document?.length ?? 0);
    search.counts.documents++;
    yield document && { score, document };
  }
}

function* bestIds(view: ReadView, search: VectorSearchParameters): Generator<undefined, Results> {
  const { filter, count, candidatesMax, hasRows, blocks } = search;
  if (hasRows && filter === undefined) return yield* mostSimilar(view, search, count);
  if (hasRows && candidatesMax !== undefined) {
    return yield* firstMatches(yield* mostSimilar(view, search, candidatesMax), view, search);
  }
  const byFilter = new FilterSearch(view, search);
  try {
    const limit = CANDIDATES_MIN + CANDIDATES_PER_RESULT * count;
    const vectors = readBucketTotals(view, search.bucketId).documents;
    const costBudget = readsAll(search.plan) ? 0 : vectors * (blocks ? 1 : costs.scannedRow);
    while (byFilter.cost < costBudget) {
      if (byFilter.steps.next().done === true) return byFilter.best.inOrder();
      yield undefined;
    }
    if (hasRows) {
      const candidates = yield* mostSimilar(view, search, limit);
      const found = yield* firstMatches(candidates, view, search);
      if (found.length === count || candidates.length < limit) return found;
    }
    yield* byFilter.steps;
    return byFilter.best.inOrder();
  } finally {
    byFilter.steps.return();
  }
}

function* mostSimilar(
  view: ReadView,
  search: VectorSearchParameters,
  count: number,
): Generator<undefined, Results> {
  const best = new TopScores<Key>(count);
  yield* compare(view, search, (score, idKey) => best.add(score, idKey));
  return best.inOrder();
}

function* firstMatches(
  candidates: Results,
  view: ReadView,
  search: VectorSearchParameters,
): Generator<undefined, Results> {
  const found: Scored<Key>[] = [];
  for (const candidate of candidates) {
    const isMatch = yield* matches(candidate.item, scanOf(view, search));
    if (isMatch && found.push(candidate) === search.count) break;
  }
  return found;
}

function scanOf(view: ReadView, { bucketId, filter, counts }: VectorSearchParameters): ScanContext {
  return { view, bucketId, filter, counts };
}

function* matches(idKey: Key, scan: ScanContext): Generator<undefined, boolean> {
  let isMatch = false;
  for (const step of fetchIfMatching(idKey, scan)) {
    if (step === undefined) yield undefined;
    else isMatch = true;
  }
  yield undefined;
  return isMatch;
}

function readsAll(plan: ReadPlan): boolean {
  return plan.kind === "path" && plan.path.rules === undefined && plan.path.boundFields === 0;
}

/** Implements pre-filtering: it scores only the candidates of the filter's plan. */
class FilterSearch {
  readonly best: TopScores<Key>;
  readonly steps: Pausable<void>;
  /** The cost spent so far, in the units of `costs`. */
  cost = 0;
  readonly #search: VectorSearchParameters;
  readonly #scan: ScanContext;

  constructor(view: ReadView, search: VectorSearchParameters) {
    this.best = new TopScores(search.count);
    this.#search = search;
    this.#scan = scanOf(view, search);
    const { plan, hasRows } = search;
    const isSource = plan.kind !== "document" && plan.kind !== "race" && plan.kind !== "near";
    this.steps = isSource && hasRows && !readsAll(plan) ? this.#byIds(plan) : this.#byDocuments();
  }

  /** Scores each candidate first, and reads its document only if the score is high enough. */
  *#byIds(source: CandidateSource): Pausable<void> {
    for (const idKey of candidateIdKeys(source, this.#scan)) {
      this.cost += costs.row;
      const score = idKey === undefined ? undefined : this.#scoreOf(this.#rowOf(idKey));
      if (idKey !== undefined && score !== undefined) {
        this.cost += costs.document;
        if (yield* matches(idKey, this.#scan)) this.best.add(score, idKey);
      }
      yield undefined;
    }
  }

  *#byDocuments(): Pausable<void> {
    const { plan, hasRows, definition } = this.#search;
    const lenient = { ...definition, skipsInvalid: true };
    for (const document of executeReadPlan(plan, this.#scan)) {
      this.cost += costs.document;
      if (document !== undefined) {
        const idKey = documentIdKey(document);
        const score = this.#scoreOf(
          hasRows ? this.#rowOf(idKey) : extractVector(document, lenient),
        );
        if (score !== undefined) this.best.add(score, idKey);
      }
      yield undefined;
    }
  }

  #rowOf(idKey: Key): Float32Array | undefined {
    const row = this.#scan.view.get(vectorRowPrefix(this.#search.indexId) + idKey);
    return row && decodeFloat32s(row);
  }

  /** Returns the vector's score, or undefined if it is too low for the results. */
  #scoreOf(other: Float32Array | undefined): number | undefined {
    if (other === undefined) return undefined;
    const { definition, vector, scoreMin, counts } = this.#search;
    counts.keys++;
    const score = scoreFunctions[definition.distance](vector, other, 0);
    return score >= scoreMin && this.best.takes(score) ? score : undefined;
  }
}

function compare(view: ReadView, search: VectorSearchParameters, take: Take): Iterable<undefined> {
  const { blocks } = search;
  if (blocks === undefined) return compareRows(view, search, take);
  return compareBlocks(blocks, search, take);
}

function* compareBlocks(
  blocks: readonly VectorBlock[],
  { definition: { distance }, vector, scoreMin, counts }: VectorSearchParameters,
  take: Take,
): PausableIterable<never> {
  const scoreOf = scoreFunctions[distance];
  const { length } = vector;
  for (const { vectors, idKeys } of blocks) {
    for (let at = 0; at < idKeys.length; at++) {
      const idKey = idKeys[at];
      if (idKey === undefined) continue;
      counts.keys++;
      const score = scoreOf(vector, vectors, at * length);
      if (score >= scoreMin) take(score, idKey);
    }
    yield undefined;
  }
}

function* compareRows(
  view: ReadView,
  { indexId, definition: { distance }, vector, scoreMin, counts }: VectorSearchParameters,
  take: Take,
): PausableIterable<never> {
  const scoreOf = scoreFunctions[distance];
  // Each row is copied here, because a Float32Array needs aligned memory.
  const other = new Float32Array(vector.length);
  const bytes = new Uint8Array(other.buffer);
  let steps = 0;
  for (const found of rangeWithStops(view, rowRangeOfPrefix(vectorRowPrefix(indexId)))) {
    if (++steps % STEP_VECTORS === 0) yield undefined;
    if (found === undefined) continue;
    const [row, value] = found;
    bytes.set(value);
    counts.keys++;
    const score = scoreOf(vector, other, 0);
    if (score >= scoreMin) take(score, row.slice(ROW_PREFIX_BYTES));
  }
}

interface Scored<T> {
  readonly score: number;
  readonly item: T;
}

/** Collects the `count` items with the highest scores. */
export class TopScores<T> {
  /** A min-heap, so the lowest score is at the top. */
  readonly #heap = new Heap<Scored<T>>((a, b) => a.score < b.score);
  readonly #count: number;

  constructor(count: number) {
    this.#count = count;
  }

  /** Returns whether an item with this score would be kept. */
  takes(score: number): boolean {
    return this.#heap.size < this.#count || score > (this.#heap.peek() as Scored<T>).score;
  }

  add(score: number, item: T): void {
    if (!this.takes(score)) return;
    if (this.#heap.size < this.#count) this.#heap.push({ score, item });
    else this.#heap.replace({ score, item });
  }

  /** Removes and returns all items, best first. */
  inOrder(): readonly Scored<T>[] {
    const heap = this.#heap;
    return Array.from({ length: heap.size }, () => heap.pop() as Scored<T>).toReversed();
  }
}
