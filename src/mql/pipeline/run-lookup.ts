/** Executes $lookup, which joins on fields, through a sub-pipeline, or both. */
import type { FilterNode } from "../filter/filter-node.ts";
import { encodeDocumentIfSmall, encodeDocumentInSteps } from "../large-values.ts";
import type { MqlDocument } from "../mql-document.ts";
import { mqlError } from "../mql-error.ts";
import type { SharedMemoryBudget } from "../query-context.ts";
import { MemoryReservation } from "../memory-reservation.ts";
import type { PausableIterable, Pausable } from "../steps.ts";
import { withDocumentArrayAtPath } from "./field-path.ts";
import type { FieldPath } from "./field-path.ts";
import { findJoinMatchesForBatch } from "./foreign-join.ts";
import type { JoinCondition } from "./foreign-join.ts";
import { estimateDocumentMemory, STAGE_MEMORY_BYTES_MAX } from "./stage-memory.ts";
import type { SubPipelineRunner } from "./sub-pipeline-runner.ts";
import type { LetVariables } from "./let-variables.ts";
import type { CollectionName, ForeignCollectionReader } from "./pipeline.ts";
import { shouldYieldAfterDocument } from "./stage.ts";

export interface LookupPlan {
  readonly as: FieldPath;
  /**
   * The local and foreign fields, or undefined if only the sub-pipeline selects the foreign
   * documents.
   */
  readonly join: JoinCondition | undefined;
  readonly variables: LetVariables;
  /** The foreign collection, or undefined if the sub-pipeline produces its own documents. */
  readonly from: CollectionName | undefined;
  readonly pipeline: SubPipelineRunner | undefined;
  /**
   * Whether the sub-pipeline reads no variables, so that its result is the same for all documents.
   */
  readonly isFixed: boolean;
  readonly memory: SharedMemoryBudget | undefined;
  find(filter: FilterNode, sources: ForeignCollectionReader): PausableIterable<MqlDocument>;
}

/**
 * The maximum number of documents joined in one batch. Batches start small, because the consumer
 * may need only a few results.
 */
const BATCH_MAX = 1024;
const BATCH_BYTES_MAX = 8 * 1024 * 1024;
/** The maximum size of the foreign documents found for a batch of more than one document. */
const FOUND_BYTES_MAX = 32 * 1024 * 1024;

interface LookupResources {
  readonly sources: ForeignCollectionReader;
  /** The memory reservation for the current matches, held until the next lookup. */
  readonly part: MemoryReservation;
}

export function* runLookup(
  documents: PausableIterable<MqlDocument>,
  lookup: LookupPlan,
  sources: ForeignCollectionReader,
): PausableIterable<MqlDocument> {
  const run =
    lookup.join !== undefined ? joined : lookup.isFixed ? uncorrelatedLookup : correlatedLookup;
  const part = new MemoryReservation(lookup.memory);
  try {
    yield* run(documents, lookup, { sources, part });
  } finally {
    part.end();
  }
}

/** Runs the sub-pipeline once and attaches its result to every document. */
function* uncorrelatedLookup(
  documents: PausableIterable<MqlDocument>,
  lookup: LookupPlan,
  resources: LookupResources,
): PausableIterable<MqlDocument> {
  let found: readonly MqlDocument[] | undefined;
  for (const document of documents) {
    if (document === undefined) {
      yield undefined;
      continue;
    }
    if (found === undefined) {
      yield* lookup.variables.set(document);
      found = yield* collected(pipelineOf(lookup, resources.sources), lookup, resources.part);
    }
    yield withDocumentArrayAtPath(document, lookup.as, found);
    if (shouldYieldAfterDocument(document)) yield undefined;
  }
}

/** Runs the sub-pipeline separately for each document. */
function* correlatedLookup(
  documents: PausableIterable<MqlDocument>,
  lookup: LookupPlan,
  resources: LookupResources,
): PausableIterable<MqlDocument> {
  for (const document of documents) {
    if (document === undefined) {
      yield undefined;
      continue;
    }
    yield* lookup.variables.set(document);
    const found = yield* collected(pipelineOf(lookup, resources.sources), lookup, resources.part);
    yield withDocumentArrayAtPath(document, lookup.as, found);
    if (shouldYieldAfterDocument(document)) yield undefined;
  }
}

function pipelineOf(
  { pipeline, from }: LookupPlan,
  sources: ForeignCollectionReader,
): PausableIterable<MqlDocument> {
  if (pipeline === undefined) return [];
  return from === undefined ? pipeline.runAlone(sources) : pipeline.runFrom(from, sources);
}

function* collected(
  found: PausableIterable<MqlDocument>,
  { from }: LookupPlan,
  part?: MemoryReservation,
): Pausable<readonly MqlDocument[]> {
  const all: MqlDocument[] = [];
  let bytes = 0;
  for (const each of found) {
    if (each === undefined || shouldYieldAfterDocument(each)) yield undefined;
    if (each === undefined) continue;
    const document = encodeDocumentIfSmall(each) ?? (yield* encodeDocumentInSteps(each));
    bytes += estimateDocumentMemory(document);
    if (bytes > STAGE_MEMORY_BYTES_MAX) throw tooLarge(from);
    part?.set(bytes);
    all.push(document);
  }
  return all;
}

function tooLarge(from: CollectionName | undefined): Error {
  const text = `Total size of documents in ${from?.collection ?? "$documents"} matching pipeline's`;
  return mqlError(4568, `${text} $lookup stage exceeds ${STAGE_MEMORY_BYTES_MAX} bytes`, {
    kind: "TOO_LARGE",
  });
}

function* joined(
  documents: PausableIterable<MqlDocument>,
  lookup: LookupPlan,
  resources: LookupResources,
): PausableIterable<MqlDocument> {
  let size = 1;
  let bytes = 0;
  let batch: MqlDocument[] = [];
  for (const document of documents) {
    if (document === undefined) {
      yield undefined;
      continue;
    }
    batch.push(document);
    bytes += estimateDocumentMemory(document);
    if (batch.length < size && bytes < BATCH_BYTES_MAX) continue;
    yield* joinedBatch(batch, lookup, resources);
    size = Math.min(2 * size, BATCH_MAX);
    batch = [];
    bytes = 0;
  }
  if (batch.length > 0) yield* joinedBatch(batch, lookup, resources);
}

function* joinedBatch(
  batch: readonly MqlDocument[],
  lookup: LookupPlan,
  resources: LookupResources,
): PausableIterable<MqlDocument> {
  const { join, as, from } = lookup;
  const { sources, part } = resources;
  if (join === undefined) return;
  const find = (filter: FilterNode) => lookup.find(filter, sources);
  const bytesMax = batch.length === 1 ? STAGE_MEMORY_BYTES_MAX : FOUND_BYTES_MAX;
  const found = yield* findJoinMatchesForBatch(batch, join, { find, bytesMax, part });
  if (found === undefined) {
    if (batch.length === 1) throw tooLarge(from);
    const half = batch.length >> 1;
    yield* joinedBatch(batch.slice(0, half), lookup, resources);
    yield* joinedBatch(batch.slice(half), lookup, resources);
    return;
  }
  for (let at = 0; at < batch.length; at++) {
    const document = batch[at] as MqlDocument;
    const own = found[at] ?? [];
    const all = lookup.pipeline && (yield* piped(own, document, { lookup, sources }));
    yield withDocumentArrayAtPath(document, as, all ?? own);
    if (shouldYieldAfterDocument(document)) yield undefined;
  }
}

/** Runs the sub-pipeline on the foreign documents that match one local document. */
function* piped(
  found: readonly MqlDocument[],
  document: MqlDocument,
  { lookup, sources }: { readonly lookup: LookupPlan; readonly sources: ForeignCollectionReader },
): Pausable<readonly MqlDocument[]> {
  const { pipeline, variables } = lookup;
  if (pipeline === undefined) return found;
  yield* variables.set(document);
  return yield* collected(pipeline.runOn(found, sources), lookup);
}
