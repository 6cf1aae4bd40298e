/** Executes $lookup, which joins on fields, through a sub-pipeline, or both. */
import type { FilterNode } from "../filter/filter-node.ts";
import { bytesIfSmall, encodeInSteps } from "../large-values.ts";
import type { MqlDocument } from "../mql-document.ts";
import { mqlError } from "../mql-error.ts";
import type { SharedMemory } from "../query-context.ts";
import { SharedPart } from "../shared-part.ts";
import type { Steps, Working } from "../steps.ts";
import { withDocumentsAt } from "./field-path.ts";
import type { FieldPath } from "./field-path.ts";
import { joinAll } from "./foreign-join.ts";
import type { JoinRule } from "./foreign-join.ts";
import { bytesOfDocument, STAGE_BYTES_MAX } from "./held-bytes.ts";
import type { InnerPipeline } from "./inner-pipeline.ts";
import type { LetVariables } from "./let-variables.ts";
import type { CollectionName, PipelineSources } from "./pipeline.ts";
import { isTurnAfter } from "./stage.ts";

export interface Lookup {
  readonly as: FieldPath;
  /**
   * The local and foreign fields, or undefined if only the sub-pipeline selects the foreign
   * documents.
   */
  readonly join: JoinRule | undefined;
  readonly variables: LetVariables;
  /** The foreign collection, or undefined if the sub-pipeline produces its own documents. */
  readonly from: CollectionName | undefined;
  readonly pipeline: InnerPipeline | undefined;
  /**
   * Whether the sub-pipeline reads no variables, so that its result is the same for all documents.
   */
  readonly isFixed: boolean;
  readonly memory: SharedMemory | undefined;
  find(filter: FilterNode, sources: PipelineSources): Steps<MqlDocument>;
}

/**
 * The maximum number of documents joined in one batch. Batches start small, because the consumer
 * may need only a few results.
 */
const BATCH_MAX = 1024;
const BATCH_BYTES_MAX = 8 * 1024 * 1024;
/** The maximum size of the foreign documents found for a batch of more than one document. */
const FOUND_BYTES_MAX = 32 * 1024 * 1024;

interface Places {
  readonly sources: PipelineSources;
  /** The memory reservation for the current matches, held until the next lookup. */
  readonly part: SharedPart;
}

export function* runLookup(
  documents: Steps<MqlDocument>,
  lookup: Lookup,
  sources: PipelineSources,
): Steps<MqlDocument> {
  const run = lookup.join !== undefined ? joined : lookup.isFixed ? withFixed : withOwn;
  const part = new SharedPart(lookup.memory);
  try {
    yield* run(documents, lookup, { sources, part });
  } finally {
    part.end();
  }
}

/** Runs the sub-pipeline once and attaches its result to every document. */
function* withFixed(
  documents: Steps<MqlDocument>,
  lookup: Lookup,
  places: Places,
): Steps<MqlDocument> {
  let found: readonly MqlDocument[] | undefined;
  for (const document of documents) {
    if (document === undefined) {
      yield undefined;
      continue;
    }
    if (found === undefined) {
      yield* lookup.variables.set(document);
      found = yield* collected(pipelineOf(lookup, places.sources), lookup, places.part);
    }
    yield withDocumentsAt(document, lookup.as, found);
    if (isTurnAfter(document)) yield undefined;
  }
}

/** Runs the sub-pipeline separately for each document. */
function* withOwn(
  documents: Steps<MqlDocument>,
  lookup: Lookup,
  places: Places,
): Steps<MqlDocument> {
  for (const document of documents) {
    if (document === undefined) {
      yield undefined;
      continue;
    }
    yield* lookup.variables.set(document);
    const found = yield* collected(pipelineOf(lookup, places.sources), lookup, places.part);
    yield withDocumentsAt(document, lookup.as, found);
    if (isTurnAfter(document)) yield undefined;
  }
}

function pipelineOf({ pipeline, from }: Lookup, sources: PipelineSources): Steps<MqlDocument> {
  if (pipeline === undefined) return [];
  return from === undefined ? pipeline.runAlone(sources) : pipeline.runFrom(from, sources);
}

function* collected(
  found: Steps<MqlDocument>,
  { from }: Lookup,
  part?: SharedPart,
): Working<readonly MqlDocument[]> {
  const all: MqlDocument[] = [];
  let bytes = 0;
  for (const each of found) {
    if (each === undefined || isTurnAfter(each)) yield undefined;
    if (each === undefined) continue;
    const document = bytesIfSmall(each) ?? (yield* encodeInSteps(each));
    bytes += bytesOfDocument(document);
    if (bytes > STAGE_BYTES_MAX) throw tooLarge(from);
    part?.set(bytes);
    all.push(document);
  }
  return all;
}

function tooLarge(from: CollectionName | undefined): Error {
  const text = `Total size of documents in ${from?.collection ?? "$documents"} matching pipeline's`;
  return mqlError(4568, `${text} $lookup stage exceeds ${STAGE_BYTES_MAX} bytes`, {
    kind: "TOO_LARGE",
  });
}

function* joined(
  documents: Steps<MqlDocument>,
  lookup: Lookup,
  places: Places,
): Steps<MqlDocument> {
  let size = 1;
  let bytes = 0;
  let batch: MqlDocument[] = [];
  for (const document of documents) {
    if (document === undefined) {
      yield undefined;
      continue;
    }
    batch.push(document);
    bytes += bytesOfDocument(document);
    if (batch.length < size && bytes < BATCH_BYTES_MAX) continue;
    yield* joinedBatch(batch, lookup, places);
    size = Math.min(2 * size, BATCH_MAX);
    batch = [];
    bytes = 0;
  }
  if (batch.length > 0) yield* joinedBatch(batch, lookup, places);
}

function* joinedBatch(
  batch: readonly MqlDocument[],
  lookup: Lookup,
  places: Places,
): Steps<MqlDocument> {
  const { join, as, from } = lookup;
  const { sources, part } = places;
  if (join === undefined) return;
  const find = (filter: FilterNode) => lookup.find(filter, sources);
  const bytesMax = batch.length === 1 ? STAGE_BYTES_MAX : FOUND_BYTES_MAX;
  const found = yield* joinAll(batch, join, { find, bytesMax, part });
  if (found === undefined) {
    if (batch.length === 1) throw tooLarge(from);
    const half = batch.length >> 1;
    yield* joinedBatch(batch.slice(0, half), lookup, places);
    yield* joinedBatch(batch.slice(half), lookup, places);
    return;
  }
  for (let at = 0; at < batch.length; at++) {
    const document = batch[at] as MqlDocument;
    const own = found[at] ?? [];
    const all = lookup.pipeline && (yield* piped(own, document, { lookup, sources }));
    yield withDocumentsAt(document, as, all ?? own);
    if (isTurnAfter(document)) yield undefined;
  }
}

/** Runs the sub-pipeline on the foreign documents that match one local document. */
function* piped(
  found: readonly MqlDocument[],
  document: MqlDocument,
  { lookup, sources }: { readonly lookup: Lookup; readonly sources: PipelineSources },
): Working<readonly MqlDocument[]> {
  const { pipeline, variables } = lookup;
  if (pipeline === undefined) return found;
  yield* variables.set(document);
  return yield* collected(pipeline.runOn(found, sources), lookup);
}
