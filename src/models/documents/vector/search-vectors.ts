/**
 * The documents whose vectors are most like a given one. Nothing is missed, and only ids and scores
 * are held until the results are known. With a filter there are two methods:
 *
 *   by similarity   compares all vectors, and tests the documents of the best ones. Few documents
 *                   are read if many match, but the best ones may not contain enough matches
 *   by the filter   compares the vectors of the documents that the planner finds
 *
 * If an index serves the filter, the second method starts, and pauses when it has cost about as
 * much as the first would. If the first then finds too few, the second goes on to its end.
 *
 * With `candidatesMax` only the first is used, with so many vectors: there may be fewer results.
 */
import { Heap } from "../../../base/heap.ts";
import type { Key } from "../../../base/key.ts";
import type { Filter } from "../../../mql/filter/filter.ts";
import type { Steps } from "../../../mql/steps.ts";
import { floatsIn } from "../../../mql/vector-value.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { documentAt, idKeyOf } from "../bucket-writer.ts";
import { figuresOf } from "../figures.ts";
import { HEAD_BYTES, rangeOf, vectorsHead } from "../rows.ts";
import { scores } from "./distance.ts";
import type { VectorBlock } from "./vector-image.ts";
import { vectorIn } from "./vector-index.ts";
import type { VectorDefinition } from "./vector-index.ts";

/** Vectors that are compared before others have a turn. */
const STEP_VECTORS = 256;
/** Reading a document costs as much as comparing so many vectors in memory, or in their rows. */
const BLOCK_VECTORS_PER_DOCUMENT = 32;
const ROW_VECTORS_PER_DOCUMENT = 4;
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
  /** The documents that the filter matches. */
  readonly matching: (view: ReadView) => Steps<Buffer>;
  /** Whether `matching` reads fewer than all documents. */
  readonly isIndexed: boolean;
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
  const byFilter = bestMatching(view, search);
  try {
    const cost = blocks === undefined ? ROW_VECTORS_PER_DOCUMENT : BLOCK_VECTORS_PER_DOCUMENT;
    const limit = CANDIDATES_MIN + CANDIDATES_PER_RESULT * count;
    const patience = limit + figuresOf(view, search.bucketId).documents / cost;
    for (let read = 0; search.isIndexed && read < patience; read++) {
      const step = byFilter.next();
      if (step.done === true) return step.value;
      yield undefined;
    }
    if (hasRows) {
      const candidates = yield* mostSimilar(view, search, limit);
      const found = yield* firstMatches(candidates, view, search);
      if (found.length === count || candidates.length < limit) return found;
    }
    return yield* byFilter;
  } finally {
    byFilter.return([]);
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
  { bucketId, filter, count, counts }: VectorSearch,
): Generator<undefined, Results> {
  const found: Scored<Key>[] = [];
  for (const candidate of candidates) {
    const document = documentAt(view, bucketId, candidate.item);
    counts.documents++;
    const isMatch = document !== undefined && filter?.matches(document) !== false;
    if (isMatch && found.push(candidate) === count) break;
    yield undefined;
  }
  return found;
}

/** Takes a step for each document that matches. */
function* bestMatching(view: ReadView, search: VectorSearch): Generator<undefined, Results> {
  const { definition, vector, scoreMin, hasRows } = search;
  const best = new Best<Key>(search.count);
  const head = vectorsHead(search.indexId);
  const lenient = { ...definition, skipsInvalid: true };
  for (const document of search.matching(view)) {
    yield undefined;
    if (document === undefined) continue;
    const idKey = idKeyOf(document);
    const row = hasRows ? view.get(head + idKey) : undefined;
    const own = hasRows ? row && floatsIn(row) : vectorIn(document, lenient);
    if (own === undefined) continue;
    search.counts.keys++;
    const score = scores[definition.distance](vector, own, 0);
    if (score >= scoreMin) best.add(score, idKey);
  }
  return best.inOrder();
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

  add(score: number, item: T): void {
    const heap = this.#heap;
    if (heap.size < this.#count) heap.push({ score, item });
    else if (score > (heap.peek() as Scored<T>).score) heap.replace({ score, item });
  }

  /** Takes them out, best first. */
  inOrder(): readonly Scored<T>[] {
    const heap = this.#heap;
    return Array.from({ length: heap.size }, () => heap.pop() as Scored<T>).toReversed();
  }
}
