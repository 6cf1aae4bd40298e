/**
 * What makes a bucket a view: a pipeline over another bucket, in place of documents. It is one of
 * the options that clients gave.
 */
import { isArray } from "../../bson/types.ts";
import type { BsonArray } from "../../bson/types.ts";
import { mqlError } from "../../mql/mql-error.ts";
import type { BucketOptions } from "./documents-api.ts";

export interface ViewDefinition {
  readonly viewOn: string;
  readonly pipeline: BsonArray;
}

/** Undefined: it is a bucket with documents. */
export function viewOf({ others }: Pick<BucketOptions, "others">): ViewDefinition | undefined {
  if (others === undefined) return undefined;
  const viewOn = others.get("viewOn");
  const pipeline = others.get("pipeline");
  return typeof viewOn === "string" && isArray(pipeline) ? { viewOn, pipeline } : undefined;
}

/** The error of what only buckets with documents can do. */
export function isView(fullName: string): Error {
  const text = `Namespace ${fullName} is a view, not a collection`;
  return mqlError("CommandNotSupportedOnView", text);
}
