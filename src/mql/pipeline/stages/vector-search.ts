/**
 * Compiles $vectorSearch, which returns the documents with the most similar vectors, best first.
 * The engine's search is always exact, so `numCandidates` and `exact` are validated but have no
 * effect.
 */
import { toDouble } from "../../../bson/arithmetic.ts";
import {
  Binary,
  bsonDocumentFromFields,
  toBsonDouble,
  isDocument,
  isNumeric,
} from "../../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../../bson/types.ts";
import { compileFilter } from "../../filter/compile-filter.ts";
import type { MqlDocument } from "../../mql-document.ts";
import { mqlError } from "../../mql-error.ts";
import { formatValueForError } from "../../format-value-for-error.ts";
import type { PausableIterable } from "../../steps.ts";
import { vectorOfValue } from "../../vector-value.ts";
import type { PipelineInputSpec } from "../pipeline.ts";
import { requireDocumentArgument } from "../stage.ts";
import type { Stage, StageContext } from "../stage.ts";

/** The maximum number of results of one search. It is also Atlas's limit for `numCandidates`. */
export const VECTOR_RESULTS_MAX = 10_000;

const knownOptions = "index path queryVector limit numCandidates exact filter explainOptions".split(
  " ",
);

export function compileVectorSearch(
  argument: BsonValue,
  context: StageContext,
): { readonly start: PipelineInputSpec; readonly stage: Stage } {
  const options = requireDocumentArgument(argument, "$vectorSearch");
  const unknown = [...options.keys()].find((name) => !knownOptions.includes(name));
  if (unknown !== undefined) {
    throw mqlError(40415, `BSON field '$vectorSearch.${unknown}' is an unknown field.`);
  }
  const vector = vectorOfValue(options.get("queryVector"));
  if (vector === undefined) throw wrong(options, "queryVector", "an array of numbers");
  const count = countIn(options, "limit", 1);
  const isExact = options.get("exact") ?? false;
  if (typeof isExact !== "boolean") throw wrong(options, "exact", "true or false");
  if (options.has("numCandidates")) countIn(options, "numCandidates", count);
  const filter = options.get("filter") ?? undefined;
  if (filter !== undefined && !isDocument(filter)) throw wrong(options, "filter", "a document");
  if (filter !== undefined) compileFilter(filter, context);
  const index = textIn(options, "index");
  const field = textIn(options, "path");
  const variables = context.variables as Map<string, BsonValue>;
  return {
    start: { kind: "vectors", query: { index, field, vector, count, filter } },
    stage: { fields: undefined, run: (documents) => withScores(documents, variables) },
  };
}

/** Wraps a search result and its score in the form that the engine passes to the stage. */
export function wrapDocumentWithScore(score: number, document: Buffer): BsonDocument {
  return bsonDocumentFromFields({ score: toBsonDouble(score), bytes: new Binary(0, document) });
}

function* withScores(
  results: PausableIterable<MqlDocument>,
  variables: Map<string, BsonValue>,
): PausableIterable<MqlDocument> {
  for (const result of results as PausableIterable<BsonDocument>) {
    const score = result?.get("score");
    if (score !== undefined) variables.set("meta.vectorSearchScore", score);
    yield (result?.get("bytes") as Binary | undefined)?.bytes;
  }
}

function textIn(options: BsonDocument, name: string): string {
  const value = options.get(name);
  if (typeof value === "string" && value !== "") return value;
  throw wrong(options, name, "a string that is not empty");
}

function countIn(options: BsonDocument, name: string, least: number): number {
  const value = options.get(name);
  const count = isNumeric(value) ? toDouble(value) : Number.NaN;
  if (Number.isInteger(count) && count >= least && count <= VECTOR_RESULTS_MAX) return count;
  throw wrong(options, name, `an integer from ${least} to ${VECTOR_RESULTS_MAX}`);
}

function wrong(options: BsonDocument, name: string, expected: string): Error {
  const found = options.has(name) ? formatValueForError(options.get(name)) : "missing";
  return mqlError("BadValue", `$vectorSearch '${name}' is ${found}: expected ${expected}`);
}
