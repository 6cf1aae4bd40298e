/** Arguments that several commands have in common. */
import type { BaseBucketRequest } from "../../../engine/documents/documents-api.ts";
import type { FieldReader } from "./fields.ts";

/** Reads the options that all queries accept. */
export function readQueryOptions(fields: FieldReader): Omit<BaseBucketRequest, "bucket"> {
  return {
    collation: fields.document("collation"),
    let: fields.document("let"),
    hint: fields.hint(),
    maxTimeMs: readMaxTimeMs(fields),
  };
}

/** Returns the maxTimeMS argument, or undefined if it is absent or 0 (no limit). */
export function readMaxTimeMs(fields: FieldReader): number | undefined {
  const ms = fields.count("maxTimeMS");
  return ms === 0 ? undefined : ms;
}
