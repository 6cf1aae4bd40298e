/** The interface of pipeline stages, and the helpers that they share. */
import { countCpuWork } from "../../base/work-meter.ts";
import type { BsonArray, BsonDocument, BsonValue } from "../../bson/types.ts";
import { isDocument, typeNameOfValue } from "../../bson/types.ts";
import type { Variables } from "../expression/expression.ts";
import type { Filter } from "../filter/filter.ts";
import type { MqlDocument } from "../mql-document.ts";
import { isDecoded } from "../mql-document.ts";
import { mqlError } from "../mql-error.ts";
import { shouldYieldToEventLoop, WORK_UNITS_PER_SLICE } from "../pauses.ts";
import type { QueryContext } from "../query-context.ts";
import type { PausableIterable } from "../steps.ts";
import type { Pipeline, ForeignCollectionReader } from "./pipeline.ts";

/** A stage that is ready to run, any number of times. */
export interface Stage {
  run(
    documents: PausableIterable<MqlDocument>,
    sources: ForeignCollectionReader,
  ): PausableIterable<MqlDocument>;
  /** The top-level input fields that the stage reads, or undefined if it may read any field. */
  readonly fields: ReadonlySet<string> | undefined;
  /**
   * Whether the output depends only on `fields`, so that later stages cannot see any other input
   * field.
   */
  readonly isBound?: boolean;
  /**
   * Returns whether a $match on this top-level field can move before the stage without changing the
   * result.
   */
  passes?(field: string): boolean;
}

/**
 * The stage that encloses a sub-pipeline. It determines which stages the sub-pipeline may contain.
 */
export type EnclosingStage = "$lookup" | "$unionWith" | "$facet" | "$merge";

export interface StageContext extends QueryContext {
  /** The filter that provides the text score to $sort. */
  readonly filter?: Filter | undefined;
  /** Compiles the pipeline of a stage. `context` may have more variables. */
  compileInner(stages: BsonArray, place: EnclosingStage, context?: QueryContext): Pipeline;
}

/** Compiles a stage. `following` holds the later stages, if they are known. */
export type StageCompiler = (
  argument: BsonValue,
  context: StageContext,
  following?: readonly { readonly name: string; readonly argument: BsonValue }[],
) => Stage;

/** The maximum number of documents that a stage processes between two yields to the event loop. */
export const DOCUMENTS_PER_TIME_SLICE = 256;

/**
 * Counts the work for one document, and returns true if the stage must yield to the event loop.
 * Every stage that creates or drops documents calls this, so the work of later stages is checked
 * too.
 */
export function shouldYieldAfterDocument(document: MqlDocument): boolean {
  countCpuWork(
    WORK_UNITS_PER_SLICE / DOCUMENTS_PER_TIME_SLICE +
      (isDecoded(document) ? 0 : document.length >> 5),
  );
  return shouldYieldToEventLoop();
}

const noVariables: Variables = new Map();

export function variablesOf({ variables }: QueryContext): Variables {
  return variables ?? noVariables;
}

/** Returns a stage's argument if it is a document, and throws an error with `code` otherwise. */
export function requireDocumentArgument(
  argument: BsonValue,
  stage: string,
  code: Parameters<typeof mqlError>[0] = "FailedToParse",
): BsonDocument {
  if (isDocument(argument)) return argument;
  const found = typeNameOfValue(argument);
  throw mqlError(code, `the ${stage} stage specification must be an object, found ${found}`);
}

/** Returns the union of sets of fields, or undefined if any set is undefined. */
export function unionOfFields(
  sets: Iterable<ReadonlySet<string> | undefined>,
): ReadonlySet<string> | undefined {
  const all = new Set<string>();
  for (const set of sets) {
    if (set === undefined) return undefined;
    for (const field of set) all.add(field);
  }
  return all;
}

export const noFields: ReadonlySet<string> = new Set();
