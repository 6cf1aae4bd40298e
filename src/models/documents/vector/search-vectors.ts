/**
 * The documents whose vectors are most like a given one. Nothing is missed, and only ids and scores
 * are held until the results are known. With a filter there are two methods:
 *
 *   by similarity   compares all vectors, and tests the documents of the best ones. Few documents
 *                   are read if many match, but the best ones may not contain enough matches
 *   by the filter   compares the vectors of the candidates that the planner finds
 *
 * If an index serves the filter, the second method starts, and pauses when it has cost about as
 * much as the first would. If the first then finds too few, the second goes on to its end.
 *
 * With `candidatesMax` only the first is used, with so many vectors: there may be fewer results.
 */
import { Heap } from "../../../base/heap.ts";
import type { Key } from "../../../base/key.ts";
import { countBytes } from "../../../base/work-meter.ts";
import type { Filter } from "../../../mql/filter/filter.ts";
import type { Steps, Working } from "../../../mql/steps.ts";
import { floatsIn } from "../../../mql/vector-value.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { documentAt, idKeyOf } from "../bucket-writer.ts";
import { figuresOf } from "../figures.ts";
import { documentsOf, examine, idKeysOf } from "../plan/scan.ts";
import type { ReadPlan, Scan } from "../plan/scan.ts";
import type { Source } from "../plan/source.ts";
import { HEAD_BYTES, rangeOf, vectorsHead } from "../rows.ts";
import { scores } from "./distance.ts";
import type { VectorBlock } from "./vector-image.ts";
import { vectorIn } from "./vector-index.ts";
import type { VectorDefinition } from "./vector-index.ts";

/** Vectors that are compared before others have a turn. */
const STEP_VECTORS = 256;
/** Costs, in comparisons of vectors that are in memory. */
const costs = { scannedRow: 4, row: 10, document: 50 } as const;
/** Documents that are tested by similarity: so many for each result, and some more. */
const CANDIDATES_PER_RESULT = 10;
const CANDIDATES_MIN = 500;

export interface VectorMatch {
  readonly score: number;
  readonly document: Buffer;
}

export interface VectorSearch {
  readonly bucketId: number;
  readonly indexId: number;
  readonly definition: VectorDefinition;
  /** False while the index is being built: the vectors are taken from the documents. */
  readonly hasRows: boolean;
  /** As prepared() makes it. */
  readonly vector: Float32Array;
  readonly count: number;
  /** Lowest score. */
  readonly scoreMin: number;
  readonly filter?: Filter | undefined;
  /** For the documents that the filter matches. */
  readonly plan: ReadPlan;
  readonly counts: { keys: number; documents: number };
  readonly candidatesMax?: number | undefined;
  /** The vectors that the view has, if they are in memory. */
  readonly blocks?: readonly VectorBlock[] | undefined;
}

type Take = (score: number, idKey: Key) => void;
type Results = readonly Scored<Key>[];

/** The best ones, best first. */
export function* searchVectors(view: ReadView, search: VectorSearch): Steps<VectorMatch> {
  if (search.count === 0) return;
  for (const { score, item } of yield* bestIds(view, search)) {
    const document = documentAt(view, search.bucketId, item);
    countBytes(document?.length ?? 0);
    search.counts.documents++;
    yield document && { score, document };
  }
}

function* bestIds(view: ReadView, search: VectorSearch): Generator<undefined, Results> {
  const { filter, count, candidatesMax, hasRows, blocks } = search;
  if (hasRows && filter === undefined) return yield* mostSimilar(view, search, count);
  if (hasRows && candidatesMax !== undefined) {
    return yield* firstMatches(yield* mostSimilar(view, search, candidatesMax), view, search);
  }
  const byFilter = new FilterSearch(view, search);
  try {
    const limit = CANDIDATES_MIN + CANDIDATES_PER_RESULT * count;
    const vectors = figuresOf(view, search.bucketId).documents;
    const patience = readsAll(search.plan) ? 0 : vectors * (blocks ? 1 : costs.scannedRow);
    while (byFilter.cost < patience) {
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
  search: VectorSearch,
  count: number,
): Generator<undefined, Results> {
  const best = new Best<Key>(count);
  yield* compare(view, search, (score, idKey) => best.add(score, idKey));
  return best.inOrder();
}

function* firstMatches(
  candidates: Results,
  view: ReadView,
  search: VectorSearch,
): Generator<undefined, Results> {
  const found: Scored<Key>[] = [];
  for (const candidate of candidates) {
    const isMatch = yield* matches(candidate.item, scanOf(view, search));
    if (isMatch && found.push(candidate) === search.count) break;
  }
  return found;
}

function scanOf(view: ReadView, { bucketId, filter, counts }: VectorSearch): Scan {
  return { view, bucketId, filter, counts };
}

function* matches(idKey: Key, scan: Scan): Generator<undefined, boolean> {
  let isMatch = false;
  for (const step of examine(idKey, scan)) {
    if (step === undefined) yield undefined;
    else isMatch = true;
  }
  yield undefined;
  return isMatch;
}

function readsAll(plan: ReadPlan): boolean {
  return plan.kind === "path" && plan.path.rules === undefined && plan.path.boundFields === 0;
}

/** The second method. */
class FilterSearch {
  readonly best: Best<Key>;
  readonly steps: Working<void>;
  /** So far: see `costs`. */
  cost = 0;
  readonly #search: VectorSearch;
  readonly #scan: Scan;

  constructor(view: ReadView, search: VectorSearch) {
    this.best = new Best(search.count);
    this.#search = search;
    this.#scan = scanOf(view, search);
    const { plan, hasRows } = search;
    const isSource = plan.kind !== "document" && plan.kind !== "race" && plan.kind !== "near";
    this.steps = isSource && hasRows && !readsAll(plan) ? this.#byIds(plan) : this.#byDocuments();
  }

  /** Reads only the documents that would be among the results. */
  *#byIds(source: Source): Working<void> {
    for (const idKey of idKeysOf(source, this.#scan)) {
      this.cost += costs.row;
      const score = idKey === undefined ? undefined : this.#scoreOf(this.#rowOf(idKey));
      if (idKey !== undefined && score !== undefined) {
        this.cost += costs.document;
        if (yield* matches(idKey, this.#scan)) this.best.add(score, idKey);
      }
      yield undefined;
    }
  }

  *#byDocuments(): Working<void> {
    const { plan, hasRows, definition } = this.#search;
    const lenient = { ...definition, skipsInvalid: true };
    for (const document of documentsOf(plan, this.#scan)) {
      this.cost += costs.document;
      if (document !== undefined) {
        const idKey = idKeyOf(document);
        const score = this.#scoreOf(hasRows ? this.#rowOf(idKey) : vectorIn(document, lenient));
        if (score !== undefined) this.best.add(score, idKey);
      }
      yield undefined;
    }
  }

  #rowOf(idKey: Key): Float32Array | undefined {
    const row = this.#scan.view.get(vectorsHead(this.#search.indexId) + idKey);
    return row && floatsIn(row);
  }

  /** Undefined: it would not be among the results. */
  #scoreOf(other: Float32Array | undefined): number | undefined {
    if (other === undefined) return undefined;
    const { definition, vector, scoreMin, counts } = this.#search;
    counts.keys++;
    const score = scores[definition.distance](vector, other, 0);
    return score >= scoreMin && this.best.takes(score) ? score : undefined;
  }
}

function compare(view: ReadView, search: VectorSearch, take: Take): Iterable<undefined> {
  const { blocks } = search;
  if (blocks === undefined) return compareRows(view, search, take);
  return compareBlocks(blocks, search, take);
}

function* compareBlocks(
  blocks: readonly VectorBlock[],
  { definition: { distance }, vector, scoreMin, counts }: VectorSearch,
  take: Take,
): Steps<never> {
  const scoreOf = scores[distance];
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
  { indexId, definition: { distance }, vector, scoreMin, counts }: VectorSearch,
  take: Take,
): Steps<never> {
  const { start, end } = rangeOf(vectorsHead(indexId));
  const scoreOf = scores[distance];
  // Rows lie anywhere in memory, but numbers are read only where they are aligned.
  const other = new Float32Array(vector.length);
  const bytes = new Uint8Array(other.buffer);
  let compared = 0;
  for (const [row, value] of view.range(start, end)) {
    bytes.set(value);
    counts.keys++;
    const score = scoreOf(vector, other, 0);
    if (score >= scoreMin) take(score, row.slice(HEAD_BYTES));
    if (++compared % STEP_VECTORS === 0) yield undefined;
  }
}

interface Scored<T> {
  readonly score: number;
  readonly item: T;
}

/** The items with the best scores. */
export class Best<T> {
  /** The worst one is at the top. */
  readonly #heap = new Heap<Scored<T>>((a, b) => a.score < b.score);
  readonly #count: number;

  constructor(count: number) {
    this.#count = count;
  }

  /** Whether an item with this score would be among them. */
  takes(score: number): boolean {
    return this.#heap.size < this.#count || score > (this.#heap.peek() as Scored<T>).score;
  }

  add(score: number, item: T): void {
    if (!this.takes(score)) return;
    if (this.#heap.size < this.#count) this.#heap.push({ score, item });
    else this.#heap.replace({ score, item });
  }

  /** Takes them out, best first. */
  inOrder(): readonly Scored<T>[] {
    const heap = this.#heap;
    return Array.from({ length: heap.size }, () => heap.pop() as Scored<T>).toReversed();
  }
}
