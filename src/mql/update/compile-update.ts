/**
 * Compiles the three kinds of updates: operators ({ $set: … }), replacements and pipelines. They
 * work on encoded documents and copy the unchanged bytes.
 */
import { isArray } from "../../bson/types.ts";
import type { BsonArray, BsonDocument } from "../../bson/types.ts";
import { compileOperatorUpdate } from "./operator-update.ts";
import { compilePipelineUpdate } from "./pipeline-update.ts";
import { compileReplacement } from "./replacement.ts";
import type { UpdateContext } from "./update-context.ts";
import type { CompiledUpdate } from "./update.ts";

export type { UpdateContext } from "./update-context.ts";

/** Throws an mqlError for an update that is not valid. */
export function compileUpdate(
  update: BsonDocument | BsonArray,
  context: UpdateContext,
): CompiledUpdate {
  if (isArray(update)) return compilePipelineUpdate(update, context);
  return isReplacement(update)
    ? compileReplacement(update, context)
    : compileOperatorUpdate(update, context);
}

/** Returns whether an update is a replacement document, which may be empty. */
export function isReplacement(update: BsonDocument | BsonArray): update is BsonDocument {
  if (isArray(update)) return false;
  const [first = ""] = update.keys();
  return !first.startsWith("$");
}
