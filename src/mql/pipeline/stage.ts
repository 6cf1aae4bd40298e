/** What all stages of a pipeline have in common. */
import { countWork } from "../../base/work-meter.ts";
import type { BsonArray, BsonDocument, BsonValue } from "../../bson/types.ts";
import { isDocument, typeName } from "../../bson/types.ts";
import type { Variables } from "../expression/expression.ts";
import type { Filter } from "../filter/filter.ts";
import type { MqlDocument } from "../mql-document.ts";
import { hasValues } from "../mql-document.ts";
import { mqlError } from "../mql-error.ts";
import { isTurnDue, TURN_WORK } from "../pauses.ts";
import type { QueryContext } from "../query-context.ts";
import type { Steps } from "../steps.ts";
import type { Pipeline, PipelineSources } from "./pipeline.ts";

/** A stage that is ready to run, any number of times. */
export interface Stage {
  run(documents: Steps<MqlDocument>, sources: PipelineSources): Steps<MqlDocument>;
  /** Fields at the top of its input that it reads; undefined: perhaps all. */
  readonly fields: ReadonlySet<string> | undefined;
  /** Later stages see nothing of its input but what it read. */
  readonly isBound?: boolean;
  /** Whether a $match on this field at the top gives the same when it is before the stage. */
  passes?(field: string): boolean;
}

/** Where a pipeline is that belongs to a stage; it decides which stages may be in it. */
export type InnerPlace = "$lookup" | "$unionWith" | "$facet" | "$merge";

export interface StageContext extends QueryContext {
  /** What $sort means by the score of a text. */
  readonly filter?: Filter | undefined;
  /** Compiles the pipeline of a stage. `context` may have more variables. */
  compileInner(stages: BsonArray, place: InnerPlace, context?: QueryContext): Pipeline;
}

/** `following` are the stages behind it, if they are known. */
export type StageCompiler = (
  argument: BsonValue,
  context: StageContext,
  following?: readonly { readonly name: string; readonly argument: BsonValue }[],
) => Stage;

/** After so many documents of its own work a stage gives others a turn. */
export const TURN_DOCUMENTS = 256;

/**
 * Counts the handling of one document; true: the stage must yield a pause. Every stage that makes
 * or drops documents calls it, so the work of the stages behind it is looked at too.
 */
export function isTurnAfter(document: MqlDocument): boolean {
  countWork(TURN_WORK / TURN_DOCUMENTS + (hasValues(document) ? 0 : document.length >> 5));
  return isTurnDue();
}

const noVariables: Variables = new Map();

export function variablesOf({ variables }: QueryContext): Variables {
  return variables ?? noVariables;
}

/** The argument of a stage that takes a document; `code` is MongoDB's for anything else. */
export function documentArgument(
  argument: BsonValue,
  stage: string,
  code: Parameters<typeof mqlError>[0] = "FailedToParse",
): BsonDocument {
  if (isDocument(argument)) return argument;
  const found = typeName(argument);
  throw mqlError(code, `the ${stage} stage specification must be an object, found ${found}`);
}

/** All fields of several sets; undefined if one of them is. */
export function joinFields(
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
