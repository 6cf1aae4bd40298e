/**
 * A view is a bucket that has a pipeline over another bucket instead of documents. Its definition
 * is stored among the bucket's client-supplied options.
 */
import { isArray } from "../../bson/types.ts";
import type { BsonArray } from "../../bson/types.ts";
import { mqlError } from "../../mql/mql-error.ts";
import type { BucketOptions } from "./documents-api.ts";

export interface ViewDefinition {
  readonly viewOn: string;
  readonly pipeline: BsonArray;
}

/** Returns the bucket's view definition, or undefined if the bucket is not a view. */
export function viewDefinitionOf({
  others,
}: Pick<BucketOptions, "others">): ViewDefinition | undefined {
  if (others === undefined) return undefined;
  const viewOn = others.get("viewOn");
  const pipeline = others.get("pipeline");
  return typeof viewOn === "string" && isArray(pipeline) ? { viewOn, pipeline } : undefined;
}

/** Returns the error for an operation that views do not support. */
export function notSupportedOnViewError(fullName: string): Error {
  const text = `Namespace ${fullName} is a view, not a collection`;
  return mqlError("CommandNotSupportedOnView", text);
}
