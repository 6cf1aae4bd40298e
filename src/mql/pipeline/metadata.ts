/**
 * Provides {$meta: …} in pipelines. Metadata belongs to a document without being stored in it, such
 * as its $geoNear distance.
 *
 * The values are kept in the query's variables and overwritten for each document. They are
 * therefore valid in streaming stages, but are lost after a stage that buffers documents.
 */
import { toDouble } from "../../bson/arithmetic.ts";
import type { BsonNumber } from "../../bson/arithmetic.ts";
import { isDocumentOrArray } from "../../bson/compare.ts";
import { toBsonDouble, isArray, isDocument } from "../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../bson/types.ts";
import { compileFilter } from "../filter/compile-filter.ts";
import type { Filter } from "../filter/filter.ts";
import { toEncodedDocument } from "../mql-document.ts";
import { mqlError } from "../mql-error.ts";
import type { QueryContext } from "../query-context.ts";
import { hasTextSearch } from "./filter-fields.ts";
import type { StageSpec } from "./parse-stages.ts";
import type { Stage } from "./stage.ts";
import { variablesOf } from "./stage.ts";

/** Names of metadata as errors show them. */
const shownNames: ReadonlyMap<string, string> = new Map([
  ["geoNearDistance", "$geoNear distance"],
  ["geoNearPoint", "$geoNear point"],
  ["textScore", "text score"],
  ["vectorSearchScore", "$vectorSearch score"],
]);

/** The initial stages that set metadata variables themselves, with the names that they set. */
const metaKeywordsByStage: ReadonlyMap<string | undefined, readonly string[]> = new Map([
  ["$geoNear", ["geoNearDistance", "geoNearPoint"]],
  ["$vectorSearch", ["vectorSearchScore"]],
]);

/** The stages that process one document at a time without buffering. */
const streaming: ReadonlySet<string> = new Set([
  "$addFields",
  "$limit",
  "$match",
  "$project",
  "$redact",
  "$replaceRoot",
  "$replaceWith",
  "$set",
  "$skip",
  "$unset",
  "$unwind",
]);

export interface MetaOperatorSetup {
  /** The context with which the stages must be compiled. */
  readonly context: QueryContext & { readonly filter?: Filter };
  /** A stage that sets the metadata variables. It must run first. */
  readonly stage: Stage;
}

/**
 * Returns the names of the $meta values that documents have if the pipeline begins with `first`.
 */
export function availableMetaKeywords(first: StageSpec | undefined): readonly string[] {
  if (first?.name === "$match" && hasTextSearch(first.argument)) return ["textScore"];
  return metaKeywordsByStage.get(first?.name) ?? [];
}

/**
 * Sets up the metadata of a pipeline, or returns undefined if it has none. Throws if a stage uses
 * unavailable metadata.
 */
export function setUpMetaOperator(
  specs: readonly StageSpec[],
  query: QueryContext,
): MetaOperatorSetup | undefined {
  const [first] = specs;
  const names = availableMetaKeywords(first);
  checkUses(specs, names);
  if (names.length === 0) return undefined;
  const values = new Map(query.variables);
  const context = { ...query, variables: values };
  const begin = () => {
    for (const [name, value] of variablesOf(query))
      if (value !== undefined) values.set(name, value);
  };
  if (metaKeywordsByStage.has(first?.name)) {
    return {
      context,
      stage: {
        fields: new Set(),
        run(documents) {
          begin();
          return documents;
        },
      },
    };
  }
  const filter = compileFilter(first?.argument as BsonDocument, query);
  return {
    context: {
      ...context,
      filter: { ...filter, textScore: () => toDouble(values.get("meta.textScore") as BsonNumber) },
    },
    stage: {
      fields: undefined,
      *run(documents) {
        begin();
        for (const document of documents) {
          const score = document && filter.textScore?.(toEncodedDocument(document));
          if (score !== undefined) values.set("meta.textScore", toBsonDouble(score));
          yield document;
        }
      },
    },
  };
}

function checkUses(specs: readonly StageSpec[], given: readonly string[]): void {
  let available = given;
  // A leading $sort does not lose metadata, because the planner runs it before the metadata is
  // computed.
  const first = specs.find(({ name }) => name !== "$match");
  for (const spec of specs) {
    const { name, argument } = spec;
    if (name === "$match") continue;
    // Skip $unionWith, because its sub-pipeline has metadata of its own.
    for (const used of name === "$unionWith" ? [] : usesOf(argument)) {
      const shown = shownNames.get(used);
      if (shown === undefined || available.includes(used)) continue;
      throw mqlError(40218, `query requires ${shown} metadata, but it is not available`);
    }
    const isEarly = metaKeywordsByStage.has(name) || (name === "$sort" && spec === first);
    if (!isEarly && !streaming.has(name)) available = [];
  }
}

/** Returns the names of all $meta references in a value. */
function usesOf(value: BsonValue): readonly string[] {
  if (isArray(value)) return value.filter(isDocumentOrArray).flatMap(usesOf);
  if (!isDocument(value)) return [];
  const own = value.get("$meta");
  return typeof own === "string" ? [own] : [...value.values()].flatMap(usesOf);
}
