/** Updates that are aggregation pipelines. */
import { bsonTypes, isDocument } from "../../bson/types.ts";
import type { BsonArray } from "../../bson/types.ts";
import { toEncodedDocument } from "../mql-document.ts";
import { mqlError } from "../mql-error.ts";
import { compilePipeline } from "../pipeline/compile-pipeline.ts";
import type { Pipeline, ForeignCollectionReader } from "../pipeline/pipeline.ts";
import { skipYieldPoints } from "../steps.ts";
import { checkNestingDepth } from "./check-document.ts";
import { describeDifference } from "./describe-difference.ts";
import { withIdFirst, withIdOf } from "./id-first.ts";
import type { UpdateContext } from "./update-context.ts";
import type { CompiledUpdate } from "./update.ts";
import { documentFromFilter } from "./upsert-fields.ts";

/**
 * The stages allowed in an update. Each transforms a single document without reading other
 * documents.
 */
const allowedStages = new Set([
  "$addFields",
  "$set",
  "$project",
  "$unset",
  "$replaceRoot",
  "$replaceWith",
]);

const noSources: ForeignCollectionReader = {
  find: () => {
    throw mqlError("InvalidOptions", "An update cannot read other documents");
  },
};

/** Compiles an update such as [{ $set: { sum: { $add: ["$a", "$b"] } } }]. */
export function compilePipelineUpdate(stages: BsonArray, context: UpdateContext): CompiledUpdate {
  if (context.arrayFilters !== undefined && context.arrayFilters.length > 0) {
    const message = "arrayFilters may not be specified for pipeline-style updates";
    throw mqlError("FailedToParse", message);
  }
  const pipeline = compilePipeline(stages, context);
  for (const stage of stages) {
    const [name = ""] = isDocument(stage) ? stage.keys() : [];
    if (allowedStages.has(name)) continue;
    throw mqlError("InvalidOptions", `${name} is not allowed to be used within an update`);
  }
  return {
    hasExpressions: true,
    apply: (document) => {
      const updated = updatedBy(pipeline, document);
      if (updated.equals(document)) return undefined;
      return { document: updated, description: describeDifference(document, updated) };
    },
    insert: (newId) => {
      return withIdFirst(updatedBy(pipeline, documentFromFilter(context.filter.node)), newId);
    },
  };
}

function updatedBy(pipeline: Pipeline, document: Buffer): Buffer {
  const [result = document] = skipYieldPoints(pipeline.run([document], noSources));
  const bytes = toEncodedDocument(result);
  checkNestingDepth({ bytes, type: bsonTypes.document, at: 0, end: bytes.length }, 0);
  return withIdOf(document, bytes);
}
